package aepwsstore

import (
	"database/sql"
	"fmt"
)

// Another relay's events are read in pages of at most this size.
const (
	followEvents = 256
	followBytes  = 1 << 20
)

// Refresh returns when everything that other relays have committed so far is in
// State and has been passed to the callbacks. It waits for the writer, so a
// callback must not call it.
func (l *Log) Refresh() error {
	result := make(chan error, 1)
	select {
	case l.refreshes <- result:
		return <-result
	case <-l.done:
		return ErrStopped
	}
}

// serveRefreshes answers waiting calls of Refresh between two transactions.
func (w *writer) serveRefreshes() {
	for range w.writes.MaxGroup {
		select {
		case result := <-w.l.refreshes:
			result <- w.poll()
		default:
			return
		}
	}
}

// poll reads what other relays have committed, without the write lock. It opens
// the database if one of them has created it.
func (w *writer) poll() error {
	if w.db == nil {
		if there, err := exists(w.l.cfg.Path); !there {
			return err
		}
		if err := w.openLate(); err != nil {
			return err
		}
	}
	if err := w.db.Writer.Exec("BEGIN"); err != nil {
		return err
	}
	defer w.db.Writer.Rollback()
	return w.catchUp()
}

// openLate opens a database that did not exist at the start. Whatever it holds
// is another relay's, which catchUp has yet to pass on.
func (w *writer) openLate() error {
	if _, err := exists(w.l.cfg.Path); err != nil {
		return err
	}
	if err := w.open(); err != nil {
		return err
	}
	w.saved = counters{}
	return nil
}

// catchUp passes on the events and dead letters that other processes have
// committed, and adopts their counters. It runs inside a transaction. After an
// error the next call resumes where this one stopped (AEPWSSTORE-3).
func (w *writer) catchUp() error {
	version, err := w.db.Writer.Int("PRAGMA data_version")
	if err != nil || version == w.dataVersion {
		return err
	}
	n, err := load(w.db.Writer)
	if err != nil {
		return err
	}
	if n.last < w.saved.last {
		return fmt.Errorf("%w: its last number went back from %d to %d", ErrUnreadable, w.saved.last, n.last)
	}
	w.l.state.Store(n.state())
	w.l.stats.publish(&n)
	if err := w.followEvents(n); err != nil {
		return err
	}
	if err := w.followDeadLetters(); err != nil {
		return err
	}
	w.saved, w.dataVersion = n, version
	return nil
}

func (w *writer) followEvents(n counters) error {
	if w.saved.last < n.evicted {
		w.saved.last = n.evicted
		w.l.cfg.Skipped(n.evicted)
	}
	for w.saved.last < n.last {
		page, err := readPage(w.db.Writer, w.saved.last, followEvents, followBytes, nil)
		if err != nil {
			return err
		}
		if len(page) == 0 { // an operator has deleted them
			w.saved.last = n.last
			w.l.cfg.Skipped(n.last)
			break
		}
		w.saved.last = page[len(page)-1].Seq
		w.l.cfg.Committed(page)
	}
	return nil
}

func (w *writer) followDeadLetters() error {
	return w.db.Writer.Rows(selectDeadAfter, []any{w.saved.deadLast}, func(r *sql.Rows) error {
		s, err := scanDead(r)
		if err == nil {
			w.saved.deadLast = s.Number
			w.l.cfg.ForeignDeadLetter(s.DeadLetter)
		}
		return err
	})
}
