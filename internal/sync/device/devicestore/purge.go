package devicestore

import (
	"database/sql"
	"fmt"
	"time"
)

// A tombstone is purged only when no relay waits for it, nor for an older event
// of its row, which would bring the row back elsewhere. It also stays while an
// event of its row is deferred.
const selectPurgeable = `SELECT change, tbl, id FROM rows INDEXED BY rows_tombstone
	WHERE deleted = 1 AND hlc < ?
	AND NOT EXISTS (SELECT 1 FROM relays r CROSS JOIN owed o ON o.relay = r.id AND o.hlc = rows.hlc)
	AND NOT EXISTS (SELECT 1 FROM outbox b WHERE b.tbl = rows.tbl AND b.id = rows.id)
	AND NOT EXISTS (SELECT 1 FROM deferred d WHERE d.tbl = rows.tbl AND d.id = rows.id)
	ORDER BY hlc LIMIT ?`

// Purge deletes up to limit tombstones that predate earlier and are queued for no
// relay, oldest first. A limit outside 1..MaxListCount means MaxListCount. It
// queues each row's stream for compaction at every relay (D36), and stops early
// when that queue reaches MaxPurges. stream must not call the store.
func (s *Store) Purge(earlier time.Time, limit int, stream func(Key) string) (n int, err error) {
	err = s.write(func(t *tx) error {
		n = 0
		room := bounded(limit)
		if relays := len(t.relays); relays > 0 {
			room = min(room, int(MaxPurges-t.due)/relays)
		}
		var list []Row
		err := t.Rows(selectPurgeable, []any{before(earlier.UnixMilli()), max(room, 0)}, func(r *sql.Rows) error {
			var row Row
			err := r.Scan(&row.Change, &row.Table, &row.ID)
			list = append(list, row)
			return err
		})
		if err != nil {
			return err
		}
		for _, r := range list {
			if err := t.purge(r, stream(r.Key)); err != nil {
				return err
			}
			n++
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

func (t *tx) purge(r Row, stream string) error {
	if stream == "" || len(stream) > maxEventBytes {
		return fmt.Errorf("%w: stream of %d bytes", ErrInvalid, len(stream))
	}
	if err := t.Exec("DELETE FROM rows WHERE change = ?", r.Change); err != nil {
		return err
	}
	t.tombstones--
	for _, l := range t.relays {
		n, err := t.Change("INSERT OR IGNORE INTO purges (relay, stream, tbl, id) VALUES (?, ?, ?, ?)",
			l.id, stream, r.Table, r.ID)
		if err != nil {
			return err
		}
		t.due += n
	}
	return nil
}

// unpurge cancels the compaction of a recreated row's stream, which would
// delete the row from the relay.
func (t *tx) unpurge(k Key) error {
	if t.due == 0 {
		return nil
	}
	n, err := t.Change("DELETE FROM purges WHERE tbl = ? AND id = ?", k.Table, k.ID)
	t.due -= n
	return err
}

// Purges returns up to limit streams to compact at the relay. A limit outside
// 1..MaxListCount means MaxListCount.
func (s *Store) Purges(id int64, limit int) ([]string, error) {
	return s.texts("SELECT stream FROM purges WHERE relay = ? ORDER BY stream LIMIT ?", id, bounded(limit))
}

// Purged records that the relay has compacted streams.
func (s *Store) Purged(id int64, streams []string) error {
	if len(streams) > MaxListCount {
		return fmt.Errorf("%w: %d streams, at most %d", ErrInvalid, len(streams), MaxListCount)
	}
	return s.write(func(t *tx) error {
		for _, stream := range streams {
			n, err := t.Change("DELETE FROM purges WHERE relay = ? AND stream = ?", id, stream)
			if err != nil {
				return err
			}
			t.due -= n
		}
		return nil
	})
}
