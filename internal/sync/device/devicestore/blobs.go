package devicestore

import "fmt"

// BlobTable is the table whose rows are manifests of blobs (D51).
const BlobTable = "blob"

// QueueBlob queues a blob's chunks for upload to every relay. Errors: ErrInvalid.
func (s *Store) QueueBlob(blob string) error {
	if blob == "" || len(blob) > maxBlobBytes {
		return fmt.Errorf("%w: blob id of %d bytes", ErrInvalid, len(blob))
	}
	return s.write(func(t *tx) error { return t.queueBlob(blob) })
}

func (t *tx) queueBlob(blob string) error {
	for i := range t.relays {
		n, err := t.Change("INSERT OR IGNORE INTO blobs (relay, blob) VALUES (?, ?)", t.relays[i].id, blob)
		if err != nil {
			return err
		}
		t.relays[i].blobs += n
	}
	return nil
}

// QueueAllBlobs queues every blob for upload to one relay. Errors: ErrNoRelay.
func (s *Store) QueueAllBlobs(id int64) error {
	return s.write(func(t *tx) error {
		l, err := t.relayByID(id)
		if err != nil {
			return err
		}
		n, err := t.Change(seedBlobs, id)
		l.blobs += n
		return err
	})
}

// requeueBlob queues a blob for the relay if the row with that change number is its
// manifest.
func (t *tx) requeueBlob(l *relayState, change int64) error {
	n, err := t.Change(`INSERT OR IGNORE INTO blobs (relay, blob)
		SELECT ?, id FROM rows WHERE change = ? AND +tbl = ? AND deleted = 0`, l.id, change, BlobTable)
	l.blobs += n
	return err
}

// QueuedBlobs returns up to limit blobs to upload to the relay, in the order of
// their ids and beginning behind after. A limit outside 1..MaxListCount means
// MaxListCount.
func (s *Store) QueuedBlobs(id int64, after string, limit int) ([]string, error) {
	return s.texts("SELECT blob FROM blobs WHERE relay = ? AND blob > ? ORDER BY blob LIMIT ?", id, after, bounded(limit))
}

// BlobDelivered records that the relay has all of a blob's chunks, or that they
// are not available anywhere. Errors: ErrNoRelay.
func (s *Store) BlobDelivered(id int64, blob string) error {
	return s.write(func(t *tx) error {
		l, err := t.relayByID(id)
		if err != nil {
			return err
		}
		n, err := t.Change("DELETE FROM blobs WHERE relay = ? AND blob = ?", id, blob)
		l.blobs -= n
		return err
	})
}
