package aepwsstore

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// ErasedFleet is the Fleet of an event that was erased. No grant can name it.
const ErasedFleet = "-"

// maxFoundRows is how many rows of a table one search returns.
const maxFoundRows = 1 << 16

// No tenant contains fleetMark, so a fleet's rows lie between its prefix, and its prefix
// followed by that byte.
const (
	ofFleet           = " WHERE tenant >= ? AND tenant < ?"
	selectFleetEvents = "SELECT seq FROM events" + ofFleet + " AND stored_at <= ? LIMIT ?"
	// A dead letter holds its event's text. If this node learned of the erasure late, the letter
	// may be later than the erasure, but its event has been blanked (R4422).
	selectFleetDead = "SELECT number FROM dead_letters" + ofFleet + ` AND (stored_at <= ? OR
		EXISTS (SELECT 1 FROM events WHERE seq = original_seq AND length(text) = 0)) LIMIT ?`
	selectEventBytes = "SELECT bytes FROM events WHERE seq = ?"
	selectDeadBytes  = "SELECT bytes FROM dead_letters WHERE number = ?"
	// The row stays, because numbers are dense. It has expired, so no release delivers it.
	blankEvent = `UPDATE events SET bytes = ?, tenant = ?, expires_at = 1, digest = zeroblob(32),
		source = x'', event_id = CAST(seq AS BLOB), type = x'', text = x'' WHERE seq = ?`
)

// EraseFleet empties the events that a named fleet has stored up to a time, and deletes its
// dead letters (R3575). It blocks, and can be repeated after an error.
func (l *Log) EraseFleet(fleet string, until time.Time) error {
	if fleet == "" || fleet == ErasedFleet || !validFleet(fleet) {
		return fmt.Errorf("%w: fleet %q", ErrInvalid, fleet)
	}
	if err := l.Refresh(); err != nil || l.opened.Load() == nil {
		return err
	}
	args := fleetArgs(fleet, until, maxFoundRows)
	if err := l.eraseRows(selectFleetEvents, args, (*writer).blank); err != nil {
		return err
	}
	if err := l.eraseRows(selectFleetDead, args, (*writer).eraseDead); err != nil {
		return err
	}
	return l.sweepWAL()
}

// HoldsFleet reports whether EraseFleet would find anything. It blocks.
func (l *Log) HoldsFleet(fleet string, until time.Time) (bool, error) {
	if err := l.Refresh(); err != nil || l.opened.Load() == nil {
		return false, err
	}
	for _, query := range []string{selectFleetEvents, selectFleetDead} {
		if numbers, err := l.findRows(query, fleetArgs(fleet, until, 1)); err != nil || len(numbers) > 0 {
			return err == nil, err
		}
	}
	return false, nil
}

// fleetArgs returns the arguments of selectFleetEvents and selectFleetDead.
func fleetArgs(fleet string, until time.Time, limit int) []any {
	prefix := tenantColumn(fleet, "")
	return []any{prefix, slices.Concat(prefix, []byte(fleetMark)), until.UnixMilli(), limit}
}

// sweepWAL removes the old pages of an erasure that was killed after its commit, for which no
// row is left to find. Once is enough, and a start repeats every erasure.
func (l *Log) sweepWAL() error {
	if l.sweptWAL.Load() {
		return nil
	}
	_, err := l.eraseSome(nil, nil)
	if err == nil {
		l.sweptWAL.Store(true)
	}
	return err
}

// eraseRows searches without the write lock, and writes in small transactions.
func (l *Log) eraseRows(query string, args []any, erase func(*writer, int64) error) error {
	for {
		numbers, err := l.findRows(query, args)
		if err != nil || len(numbers) == 0 {
			return err
		}
		for len(numbers) > 0 {
			if numbers, err = l.eraseSome(numbers, erase); err != nil {
				return err
			}
		}
	}
}

// eraseSome runs one transaction, and truncates the WAL if no row is left.
func (l *Log) eraseSome(numbers []int64, erase func(*writer, int64) error) (left []int64, err error) {
	r := &eraseRequest{numbers: numbers, erase: erase, done: make(chan error, 1)}
	if err := l.writes.Put(r, r.bytes()); err != nil {
		return nil, err
	}
	err = <-r.done
	return r.left, err
}

func (l *Log) findRows(query string, args []any) (numbers []int64, err error) {
	err = l.opened.Load().Snapshot(func(c *sqldb.Conn) error {
		return c.Rows(query, args, func(r *sql.Rows) error {
			numbers = append(numbers, 0)
			return r.Scan(&numbers[len(numbers)-1])
		})
	})
	slices.Sort(numbers) // neighbours share a page
	return numbers, err
}

// eraseRequest erases as many rows as fit into sliceTime.
type eraseRequest struct {
	numbers []int64
	erase   func(w *writer, number int64) error
	done    chan error

	// Set by apply.
	left []int64
	db   *sqldb.DB
}

func (r *eraseRequest) bytes() int64 { return rowOverhead }

func (r *eraseRequest) apply(w *writer) error {
	r.left, r.db = r.numbers, w.db
	err := w.db.Writer.Script("PRAGMA secure_delete = ON")
	for began := time.Now(); err == nil && len(r.left) > 0 && time.Since(began) < sliceTime; {
		err = r.erase(w, r.left[0])
		r.left = r.left[1:]
		if errors.Is(err, sql.ErrNoRows) { // retention was faster
			err = nil
		}
	}
	return errors.Join(err, w.db.Writer.Script("PRAGMA secure_delete = OFF"))
}

func (r *eraseRequest) answer(err error) {
	if err == nil && len(r.left) == 0 {
		_ = r.db.TruncateWAL() // if another process needs the old pages, later writes replace them
	}
	r.done <- err
}

func (w *writer) blank(seq int64) error {
	charge, err := w.db.Writer.Int(selectEventBytes, seq)
	if err != nil {
		return err
	}
	w.cur.bytes -= charge - rowOverhead
	w.pages += 2 + charge/4096
	return w.db.Writer.Exec(blankEvent, rowOverhead, tenantColumn(ErasedFleet, ""), seq)
}

func (w *writer) eraseDead(number int64) error {
	charge, err := w.db.Writer.Int(selectDeadBytes, number)
	if err != nil {
		return err
	}
	return w.removeDead(number, charge)
}
