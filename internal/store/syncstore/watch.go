package syncstore

import (
	"database/sql"
	"errors"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/store/sqldb"
)

const (
	// watchInterval is how often the writer looks for another relay's commits,
	// and whether a store that failed can be written again.
	watchInterval = 250 * time.Millisecond
	// probeBytes is what a store must take to count as writable again. A few
	// bytes would still fit on a full disk, in the write-ahead log's spare room.
	probeBytes = 256 << 10
)

// Ready returns why the store cannot be written, or nil. It does not block.
func (s *Store) Ready() error {
	if err := s.unwritable.Load(); err != nil {
		return *err
	}
	return nil
}

// watch runs between transactions.
func (w *writer) watch() {
	version := w.dataVersion
	err := w.s.files.Check()
	if err == nil {
		err = w.refresh()
	}
	if err == nil && w.suspect {
		err = w.probe()
	}
	if errors.Is(err, ErrBusy) && w.dataVersion != version {
		err = nil // the lock's holder commits: it is a relay at work
	}
	if w.suspect = err != nil; w.suspect {
		w.s.unwritable.Store(&err)
		return
	}
	w.s.unwritable.Store(nil)
}

// probe writes a row and removes it. It does not wait for the lock, so that
// requests do not wait behind it.
func (w *writer) probe() error {
	err := w.db.Script("PRAGMA busy_timeout = 0")
	if err == nil {
		err = w.db.Exec("INSERT OR REPLACE INTO relay_meta (key, value) VALUES ('probe', randomblob(?))", probeBytes)
	}
	err = errors.Join(err, w.db.Script("PRAGMA busy_timeout = "+strconv.FormatInt(w.s.cfg.BusyTimeout.Milliseconds(), 10)))
	if err == nil {
		err = w.db.Exec("DELETE FROM relay_meta WHERE key = 'probe'")
	}
	if errors.Is(err, sqldb.ErrDiskFull) {
		w.moveLog() // a log that starts over needs no new room
	}
	return err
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
			delete(w.dense, n.Owner)
			w.notify(n)
			return nil
		})
}
