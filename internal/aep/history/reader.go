package history

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

const (
	// pageBytes is about how many packed bytes one call of Reader.Read reads. They
	// unpack to two or three times as much.
	pageBytes = 64 << 10
	// pageReads bounds its calls of Log.Read, each of which may return one batch.
	pageReads = 64
	// maxIndexedSessions is how many sessions a reader looks up; with more it scans.
	maxIndexedSessions = 256
)

// Gap says why events may be missing (R832).
type Gap string

// The reasons for a gap.
const (
	Trimmed    Gap = "trimmed"
	Damaged    Gap = "damaged"
	Restored   Gap = "restored"   // the cursor is of a log that was restored or replaced
	Unreadable Gap = "unreadable" // the text is no cursor
)

// Visitor receives what a Reader reads, in the log's order.
type Visitor interface {
	// Event takes a stored event, and reports whether the page has room for more.
	// r is borrowed until return.
	Event(r *Record) (more bool)
	// Gap says that events may be missing, and where reading goes on.
	Gap(why Gap, next Cursor)
}

// Reader reads the log from a cursor on, a page at a time, up to what the
// journal's sink has. It leaves out deleted sessions. It holds nothing between
// pages and needs no cleanup. One goroutine at a time may use it.
type Reader struct {
	j      *Journal
	hashes []uint32 // of the sessions that it looks up; nil to scan
	fleets []string // one, or none for all

	at   Cursor
	next uint64 // the batch to read; 0 until at is checked
	// While at is a time, missed is why the next batch may not be the first since.
	missed Gap
	gapped bool // nothing has followed the last gap
}

// NewReader returns a reader of what follows a cursor. If sessions is not empty,
// it may skip the batches that hold none of them. A cursor from another node may
// be ahead of this one: pass a Barrier first.
func (j *Journal) NewReader(from Cursor, sessions []string) *Reader {
	r := &Reader{j: j, at: from}
	if len(sessions) > 0 && len(sessions) <= maxIndexedSessions {
		r.hashes = []uint32{everySession}
		for _, name := range sessions {
			r.hashes = append(r.hashes, hashOf(name))
		}
	}
	return r
}

// OfFleet says, before the first Read, that only one fleet's losses concern the reader.
// It may then leave out the events of others.
func (r *Reader) OfFleet(fleet string) { r.fleets = []string{fleet} }

// Cursor returns the place that the reader has reached.
func (r *Reader) Cursor() Cursor { return r.at }

// Read reads one page and reports whether it has reached the end. It blocks, so
// call it in a job (see Schedule). After an error it may be called again.
func (r *Reader) Read(ctx context.Context, v Visitor) (end bool, err error) {
	head, applied, err := r.j.readable()
	if err != nil {
		return false, err
	}
	if r.next == 0 {
		if err := r.begin(ctx, v, head, applied); err != nil {
			return false, err
		}
		r.at.Log = head.Log
	}
	for bytes, reads := 0, 0; r.next <= applied; reads++ {
		if bytes >= pageBytes || reads == pageReads {
			return false, nil
		}
		slice, err := r.read(ctx, applied, pageBytes-bytes)
		if err != nil {
			return false, err
		}
		for _, b := range slice.Batches {
			bytes += b.bytes()
			r.passLoss(v, slice, b.Number, applied)
			if b.Number < r.next {
				continue
			}
			if more, err := r.visit(b, v); err != nil || !more {
				return false, err
			}
		}
		r.passLoss(v, slice, slice.Next, applied)
		r.next = max(r.next, slice.Next)
	}
	if r.at.Kind == AtTime && r.missed != "" {
		r.gap(v, r.missed, head)
	}
	r.at = head
	return true, nil
}

// begin checks the reader's cursor and finds its first batch.
func (r *Reader) begin(ctx context.Context, v Visitor, head Cursor, applied uint64) error {
	if r.at.Kind != AtTime {
		fate, err := r.j.fate(ctx, r.at, head.Log, applied)
		if err != nil {
			return err
		}
		if fate != Lost {
			r.next = r.at.Batch
			if r.at.Whole {
				r.next++
			}
			r.next = max(r.next, 1) // reading finds out whether more than its own batch is trimmed
			return nil
		}
		r.gap(v, Restored, Cursor{Kind: AtTime, Time: r.at.Time + 1})
	}
	r.next = max(r.j.index.seek(r.at.Time), 1)
	return nil
}

// read returns the next batches that may concern the reader.
func (r *Reader) read(ctx context.Context, applied uint64, maxBytes int) (Slice, error) {
	to := applied
	if r.hashes != nil && r.at.Kind != AtTime {
		batch, known := r.j.index.next(r.hashes, r.next)
		switch {
		case !known || r.j.index.dropped(r.fleets...) >= r.next:
		case batch == 0 || batch > applied:
			return Slice{Next: applied + 1}, nil
		default:
			r.next, to = batch, batch
		}
	}
	return r.j.read(ctx, r.next, to, maxBytes)
}

// passLoss reports what the reader's fleets have lost before the next batch of a slice,
// and moves the reader past it (R1813).
func (r *Reader) passLoss(v Visitor, slice Slice, batch, applied uint64) {
	var since int64
	if r.at.Kind == AtTime {
		since = r.at.Time
	}
	holeEnds := slice.Drops != nil && len(r.fleets) == 0 // other fleets go on after each hole
	if holeEnds && batch <= r.next {
		return
	}
	through := slice.Drops.latestOf(slice.First, r.fleets, since)
	if through < r.next {
		return
	}
	if holeEnds {
		through = batch - 1
	}
	through = max(through, slice.First-1)
	from := r.next
	r.next = through + 1
	switch {
	case slice.Drops == nil && through <= applied && r.j.index.vacant(from, r.next):
	case r.at.Kind == AtTime && since > 0:
		r.missed = Trimmed
	case r.at.Kind == AtTime:
	case through < slice.First:
		r.gap(v, Trimmed, Cursor{Kind: AtStart, Batch: through, Time: r.at.Time, Log: r.at.Log}.whole())
	default:
		r.gap(v, Trimmed, r.at.afterHole(through))
	}
}

// scratch is room for a small batch. Readers that allocate it keep the collector busy,
// which delays live delivery.
type scratch struct {
	records [32]Record
	texts   [32 << 10]byte
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// visit passes on what is left of a batch, and reports whether the page has room.
func (r *Reader) visit(b Batch, v Visitor) (more bool, err error) {
	end := endOf(r.at, b.Number, b.Parts)
	if r.at.Kind == AtTime && !r.found(end, v) {
		r.next = b.Number + 1
		return true, nil
	}
	scratch := scratches.Get().(*scratch)
	defer scratches.Put(scratch)
	records, err := unpackBatch(scratch.records[:], scratch.texts[:], b.Parts)
	switch {
	case errors.Is(err, ErrDamaged) && isLoss(b.Parts):
		r.gap(v, Restored, end)
	case errors.Is(err, ErrDamaged):
		r.gap(v, Damaged, end)
	case err != nil:
		return false, fmt.Errorf("batch %d: %w", b.Number, err)
	}
	place(records, r.at, end)
	r.next = b.Number
	for i := range records {
		rec := &records[i]
		if rec.Kind == KindTransient || (r.at.Batch == b.Number && !r.at.Before(rec.After)) {
			continue
		}
		r.at, r.gapped = rec.After, false
		if rec.Kind == KindEvent && !r.j.index.hides(rec) && !v.Event(rec) {
			if rec.After.Whole {
				r.next++
			}
			return false, nil
		}
	}
	r.next++
	return true, nil
}

// found reports whether the batch that ends at end is the first of the reader's
// time. If so, it moves the reader to its beginning.
func (r *Reader) found(end Cursor, v Visitor) bool {
	switch {
	case end.Check == 0 && r.at.Time > 0: // its time is unknown
		r.missed = Damaged
		return false
	case end.Time < r.at.Time:
		r.missed = ""
		return false
	}
	end.Index, end.Whole = 0, false
	r.at = end
	if r.missed != "" {
		r.gap(v, r.missed, end)
	}
	return true
}

// gap moves the reader, and reports that unless it has just reported a gap.
func (r *Reader) gap(v Visitor, why Gap, next Cursor) {
	r.at, r.missed = next, ""
	if !r.gapped {
		v.Gap(why, next)
	}
	r.gapped = true
}

// Fate is what has become of the place that a cursor names (R839).
type Fate string

// The fates of a cursor.
const (
	Held    Fate = "held"
	Expired Fate = "expired" // retention has removed its batch
	Lost    Fate = "lost"    // this log has not held it, or it is damaged
)

// Fate says what has become of a cursor's place. It blocks, so call it in a job,
// after a Barrier.
func (j *Journal) Fate(ctx context.Context, c Cursor) (Fate, error) {
	head, applied, err := j.readable()
	if err != nil {
		return "", err
	}
	fate, err := j.fate(ctx, c, head.Log, applied)
	if fate == damaged {
		fate = Lost
	}
	return fate, err
}

// damaged is the fate of a place that is in this log, in an unreadable batch.
const damaged Fate = "damaged"

func (j *Journal) fate(ctx context.Context, c Cursor, log uint32, applied uint64) (Fate, error) {
	if (c.Kind != AtRecord && c.Kind != AtStart) || c.Batch > applied {
		return Lost, nil
	}
	from := max(c.Batch, 1)
	if c.Kind == AtStart {
		from = 1 // a batch up to its number shows that the log was set back
	}
	slice, err := j.read(ctx, from, c.Batch, 1)
	switch {
	case err != nil:
		return "", err
	case len(slice.Batches) == 0 && c.Log == log && (c.Kind == AtStart || slice.Drops.covers(slice.First, c.Batch)):
		return Expired, nil
	case len(slice.Batches) == 0 || c.Kind == AtStart:
		return Lost, nil
	}
	switch check := endOf(c, c.Batch, slice.Batches[0].Parts).Check; {
	case check == 0 && c.Log == log:
		return damaged, nil
	case check != 0 && check == c.Check:
		return Held, nil
	}
	return Lost, nil
}

func (j *Journal) read(ctx context.Context, from, to uint64, maxBytes int) (Slice, error) {
	return readPastDamage(ctx, j.cfg.Log, from, to, j.First(), maxBytes)
}

// readPastDamage is log.Read, but returns what the storage cannot read as a damaged
// batch. No batch below first is held.
func readPastDamage(ctx context.Context, log Source, from, to, first uint64, maxBytes int) (Slice, error) {
	slice, err := log.Read(ctx, from, to, maxBytes)
	if errors.Is(err, ErrDamaged) && from < to {
		from = max(from, first)
		to = from
		slice, err = log.Read(ctx, from, to, maxBytes)
	}
	if errors.Is(err, ErrDamaged) {
		return Slice{Batches: []Batch{{from, [][]byte{nil}}}, Next: from + 1}, nil
	}
	return slice, err
}
