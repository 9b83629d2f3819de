package syncstore

import (
	"database/sql"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// watchInterval is how often the writer looks for another relay's commits, and
// whether a store that failed can be written again.
const watchInterval = 250 * time.Millisecond

// Ready returns why the store cannot be written, or nil. It does not block. If
// the database could not be created, it retries that in the background.
func (s *Store) Ready() error {
	err := s.failure()
	if err != nil && s.db.Load() == nil && s.retrying.CompareAndSwap(false, true) {
		time.AfterFunc(watchInterval, func() {
			defer s.retrying.Store(false)
			_ = s.create() // the next call reports the result
		})
	}
	return err
}

func (s *Store) failure() error {
	if err := s.unwritable.Load(); err != nil {
		return *err
	}
	return nil
}

// watch follows other relays and updates Ready. It runs between transactions.
func (w *writer) watch() {
	version := w.dataVersion
	err := w.file.Guard.Check()
	if err == nil {
		err = w.refresh()
	}
	if err == nil && w.suspect {
		// Do not wait for the lock, or requests would wait behind the probe.
		err = w.file.Probe(tables(migrations), sqldb.ProbeBytes, 0)
	}
	if errors.Is(err, ErrBusy) && w.dataVersion != version {
		err = nil // the lock's holder is committing, so it is a working relay
	}
	if w.suspect = err != nil; w.suspect {
		w.s.unwritable.Store(&err)
		return
	}
	w.s.unwritable.Store(nil)
}

// refresh catches up with what another process has written since the last
// look: a second relay during a rolling update, or an operator's shell.
func (w *writer) refresh() error {
	version, err := w.db.Int("PRAGMA data_version")
	if err != nil || version == w.dataVersion {
		return err
	}
	known := w.saved.last
	if err := w.load(); err != nil {
		return err
	}
	w.dataVersion = version
	w.s.stats.publish(w.saved)
	return w.db.Rows("SELECT owner_id, max(seq) FROM events NOT INDEXED WHERE seq > ? GROUP BY owner_id",
		[]any{known}, func(rows *sql.Rows) error {
			var n Notice
			if err := rows.Scan(&n.Owner, &n.Head); err != nil {
				return err
			}
			delete(w.compactedOwners, n.Owner)
			w.notify(n)
			return nil
		})
}
