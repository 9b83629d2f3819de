package aepwsstore

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

const (
	insertEvent = `INSERT INTO events
		(seq, bytes, stored_at, expires_at, mode, digest, tenant, source, event_id, type, text)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT (tenant, source, event_id) DO NOTHING`
	selectNamed = "SELECT seq, digest FROM events WHERE tenant = ? AND source = ? AND event_id = ?"
	insertDead  = `INSERT INTO dead_letters
		(number, bytes, stored_at, tenant, event_id, original_id, original_seq, subscription, text)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`
	selectOldestDead = "SELECT number, bytes FROM dead_letters ORDER BY number LIMIT 1"
	deleteDead       = "DELETE FROM dead_letters WHERE number = ?"
)

// request is one unit of work for the writer. It counts against the queue's
// limits until just before it is answered.
type request interface {
	// apply does the work in the open transaction. After a failed transaction it
	// is called again from the same state. If it returns an error that is not
	// SQLite's, it has changed nothing.
	apply(w *writer) error
	// answer ends the request. It is called once, with no transaction open.
	answer(err error)
	// bytes returns the size that counts against the queue's limit.
	bytes() int64
}

// appendRequest stores one event unless it is a duplicate (B55, B56).
type appendRequest struct {
	event  Event
	done   func(Result, error)
	result Result
}

func (a *appendRequest) bytes() int64 { return a.event.charge() }

// apply stores the event under the next number. The unique index detects
// duplicates, even within the group (AEPWSSTORE-6).
func (a *appendRequest) apply(w *writer) error {
	a.result = Result{}
	if a.event.IsWithdrawn != nil && a.event.IsWithdrawn() {
		return ErrWithdrawn
	}
	if w.cur.last >= MaxSeq {
		return fmt.Errorf("event log: no number is left after %d", w.cur.last)
	}
	e := &a.event
	seq := w.cur.last + 1
	charge := a.event.charge()
	var expires any
	if !e.ExpiresAt.IsZero() {
		ms := e.ExpiresAt.UnixMilli()
		expires, e.ExpiresAt = ms, time.UnixMilli(ms).UTC()
	}
	n, err := w.db.Writer.Change(insertEvent, seq, charge, w.now, expires, int64(e.Mode), e.Digest[:],
		tenantColumn(e.Fleet, e.Tenant), []byte(e.Source), []byte(e.ID), []byte(e.Type), e.Text)
	if err != nil {
		return err
	}
	if n == 0 {
		return a.find(w)
	}
	w.cur.last = seq
	w.cur.events++
	w.cur.bytes += charge
	if w.cur.oldest == 0 {
		w.cur.oldest, w.cur.oldestAt = seq, w.now
	}
	w.pages += 2 + charge/4096
	a.result.Seq = seq
	w.fresh = append(w.fresh, Stored{Seq: seq, StoredAt: time.UnixMilli(w.now).UTC(), Event: *e})
	return nil
}

// find compares the event with the stored one of the same identity (B56).
func (a *appendRequest) find(w *writer) error {
	var digest []byte
	err := w.db.Writer.Row(selectNamed, []any{tenantColumn(a.event.Fleet, a.event.Tenant), []byte(a.event.Source), []byte(a.event.ID)},
		&a.result.Seq, &digest)
	if errors.Is(err, sql.ErrNoRows) {
		return fmt.Errorf("%w: an index names a missing event", ErrUnreadable)
	}
	if err != nil {
		return err
	}
	if !bytes.Equal(digest, a.event.Digest[:]) {
		return ErrDuplicateID
	}
	a.result.Duplicate = true
	w.duplicates++
	return nil
}

func (a *appendRequest) answer(err error) {
	if err != nil && !errors.Is(err, ErrDuplicateID) {
		a.result = Result{}
	}
	a.done(a.result, err)
}

// deadRequest stores one dead letter (B58).
type deadRequest struct {
	letter DeadLetter
	done   func(error)
}

func (d *deadRequest) bytes() int64     { return d.letter.charge() }
func (d *deadRequest) answer(err error) { d.done(err) }

func (d *deadRequest) apply(w *writer) error {
	if d.letter.IsWithdrawn != nil && d.letter.IsWithdrawn() {
		return ErrWithdrawn
	}
	l, charge := &d.letter, d.letter.charge()
	number := w.cur.deadLast + 1
	err := w.db.Writer.Exec(insertDead, number, charge, w.now, tenantColumn(l.Fleet, l.Tenant), []byte(l.ID),
		[]byte(l.Original), l.OriginalSeq, []byte(l.Subscription), l.Text)
	if err != nil {
		return err
	}
	w.cur.deadLast = number
	w.cur.dead++
	w.cur.deadBytes += charge
	w.pages += 2 + charge/4096
	for w.cur.dead > 1 && (w.cur.dead > w.maxDead || w.cur.deadBytes > w.maxDeadBytes) {
		if err := w.dropDead(); err != nil {
			return err
		}
	}
	return nil
}

// dropDead deletes the oldest dead letter.
func (w *writer) dropDead() error {
	var number, charge int64
	err := w.db.Writer.Row(selectOldestDead, nil, &number, &charge)
	if err != nil {
		return fmt.Errorf("event log: the oldest of %d dead letters: %w", w.cur.dead, err)
	}
	return w.removeDead(number, charge)
}

func (w *writer) removeDead(number, charge int64) error {
	if err := w.db.Writer.Exec(deleteDead, number); err != nil {
		return err
	}
	w.cur.dead--
	w.cur.deadBytes -= charge
	w.pages++
	return nil
}
