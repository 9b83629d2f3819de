package aepwsstore

import (
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/tick"
)

const (
	// probePolls is the number of poll intervals between test writes to a log
	// that has failed.
	probePolls = 10
	// probeSlackBytes covers the table and index pages that an event changes.
	probeSlackBytes = 64 << 10
)

// Failure returns why the log cannot be written, or nil. It does not block. The
// writer retries by itself, so a failure clears without any append.
func (l *Log) Failure() error {
	if err := l.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// noteFailure records err, from a write of the given size, if it is the
// database's fault.
func (w *writer) noteFailure(err error, bytes int64) {
	if err == nil || isRefusal(err) || errors.Is(err, ErrStopped) {
		return
	}
	failure := err // a copy, so that only failures allocate
	w.l.failed.Store(&failure)
	w.failedBytes = max(w.failedBytes, bytes)
	w.probeAt = time.Now().Add(probePolls * w.l.cfg.PollInterval)
}

func (w *writer) clearFailure() {
	w.l.failed.Store(nil)
	w.failedBytes = 0
}

// watch is the writer's periodic work: it follows other relays, notices a
// database that was taken away, and retries one that has failed.
func (w *writer) watch() {
	wait := tick.Until(w.l.cfg.PollInterval)
	w.pollAt = time.Now().Add(wait)
	err := w.poll()
	switch {
	case w.l.Failure() == nil:
		if err == nil && w.db != nil {
			err = w.db.Guard.Check()
		}
		w.noteFailure(err, 0)
	case !time.Now().Before(w.probeAt):
		if err = w.probe(); err == nil {
			w.clearFailure()
		}
		w.noteFailure(err, 0)
	}
}

// probe writes as many bytes as the largest write that failed, and deletes them.
// A smaller write could succeed on a disk that is still too full for events.
func (w *writer) probe() error {
	if err := w.Begin(); err != nil { // opens and checks the database
		return err
	}
	w.Rollback()
	return w.db.Turnstile.Pass(func() error {
		return w.db.Probe(schema, w.failedBytes+probeSlackBytes, w.l.cfg.BusyTimeout)
	})
}
