package syncstore

import (
	"errors"
	"time"
)

// Freed is the result of deleting chunks (S53).
type Freed struct{ Blobs, Bytes int64 }

// DeleteBlobsAsync deletes those of the named chunks that the owner holds, and
// credits its quota (S53). It answers through done, like PushAsync. hashes is
// borrowed until then.
func (s *Store) DeleteBlobsAsync(auth Auth, hashes []string, done func(Freed, error)) {
	s.openAndSubmit((*Store).find, &deleteBlobsRequest{auth: auth, hashes: hashes, done: done}, func(err error) { done(Freed{}, err) })
}

// deleteBlobsRequest works in slices, so that large chunks do not delay pushes.
type deleteBlobsRequest struct {
	auth   Auth
	hashes []string
	done   func(Freed, error)

	next, ahead  int   // index into hashes: committed, and in the current slice
	total, slice Freed // likewise
}

func (r *deleteBlobsRequest) bytes() int64 { return int64(len(r.hashes)) * 64 }

func (r *deleteBlobsRequest) apply(w *writer) (more bool, err error) {
	r.ahead, r.slice = r.next, Freed{}
	if _, err := w.known(r.auth); err != nil {
		if r.next > 0 && errors.Is(err, ErrOwnerClosed) {
			return false, nil // the close deletes the rest
		}
		return false, err
	}
	began := time.Now()
	for _, hash := range r.hashes[r.next:] {
		n, size, err := w.deleteRows("DELETE FROM blobs WHERE owner_id = ? AND hash = ? RETURNING bytes", r.auth.Owner, hash)
		if err != nil {
			return false, err
		}
		r.ahead++
		r.slice.Blobs += n
		r.slice.Bytes += size
		if r.slice.Blobs == deleteBatch || time.Since(began) >= sliceTime {
			break
		}
	}
	w.cur.total -= r.slice.Bytes
	return r.ahead < len(r.hashes), w.db.Exec(`UPDATE owners SET stored_bytes = stored_bytes - ?,
		blob_count = blob_count - ? WHERE owner_id = ?`, r.slice.Bytes, r.slice.Blobs, r.auth.Owner)
}

func (r *deleteBlobsRequest) committed(w *writer) {
	r.next = r.ahead
	r.total.Blobs += r.slice.Blobs
	r.total.Bytes += r.slice.Bytes
	w.s.stats.deletedBlobs.Add(uint64(r.slice.Blobs))
	w.s.stats.deletedBlobBytes.Add(uint64(r.slice.Bytes))
}

func (r *deleteBlobsRequest) answer(_ *writer, err error) { r.done(r.total, err) }
