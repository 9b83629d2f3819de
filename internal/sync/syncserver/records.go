package syncserver

import (
	"bytes"
	"errors"
	"fmt"
	"iter"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

var errPanicked = errors.New("sync: spool: the write panicked")

// recordBuffer buffers a push's envelopes: in memory up to memoryBytes,
// then in a spool file. Reading pauses while a piece waits behind a write.
// Records on their way to the disk count against both the relay's budget and the
// spool quota.
//
// Owned by the loop, except for the file: it belongs to the running job while
// writing is set, and to the store's writer while that reads it.
type recordBuffer struct {
	in        *bodyState
	onWritten func(error) // on the loop, after each write

	memory  []byte   // the first records; nil while tail has them all
	tail    []byte   // the latest records, not yet queued for the file
	waiting [][]byte // pieces queued for the file
	file    spool
	inFile  int64 // bytes
	spooled int64 // bytes reserved from the spool quota
	writing bool
	dropped bool
}

func (rb *recordBuffer) init(in *bodyState, onWritten func(error)) {
	rb.in = in
	rb.onWritten = onWritten
	rb.file.dir = in.s.parts.SpoolDir
}

// add appends a copy of the envelope.
func (rb *recordBuffer) add(e *syncwire.Envelope) error {
	if rb.dropped {
		return nil
	}
	before := len(rb.tail)
	rb.tail = syncwire.AppendRecord(rb.tail, e)
	n := int64(len(rb.tail) - before)
	if !rb.in.take(n) {
		return busyError(rb.in.w.BudgetReason())
	}
	if rb.memory == nil && len(rb.tail) <= memoryBytes {
		return nil
	}
	if rb.memory == nil { // the records before this one stay in memory
		rb.memory, rb.tail = rb.tail[:before:before], bytes.Clone(rb.tail[before:])
	}
	if !rb.in.s.spool.Take(n) {
		return busyError(fmt.Sprintf("pushes in progress are larger than %d bytes (fixed limit)", spoolBytes))
	}
	rb.spooled += n
	if len(rb.tail) >= spoolPiece {
		rb.waiting = append(rb.waiting, rb.tail)
		rb.tail = nil
		return rb.write()
	}
	return nil
}

// write starts a job that writes the queued pieces, unless one is running.
func (rb *recordBuffer) write() error {
	rb.in.x.PauseBody(rb.writing && len(rb.waiting) > 0)
	if rb.writing || len(rb.waiting) == 0 {
		return nil
	}
	pieces, l := rb.waiting, rb.in.w.Loop()
	rb.waiting = nil
	err := rb.in.x.Go(func() func(*serve.Exchange) {
		err := errPanicked
		defer func() { l.PostOrLater(func() { rb.wrote(pieces, err) }) }() // even if the client has gone
		err = rb.file.write(pieces)
		return func(*serve.Exchange) {}
	})
	if err != nil {
		return busyError(rb.in.w.JobsReason(err))
	}
	rb.writing = true
	return nil
}

// wrote is called on the loop after a write.
func (rb *recordBuffer) wrote(pieces [][]byte, err error) {
	rb.writing = false
	if rb.dropped {
		rb.free()
		return
	}
	var n int64
	for _, p := range pieces {
		n += int64(len(p))
	}
	rb.inFile += n
	rb.in.give(n)
	if err == nil {
		err = rb.write()
	}
	rb.onWritten(err)
}

// drop discards all records. The file is closed after any write in progress.
func (rb *recordBuffer) drop() {
	rb.dropped = true
	if len(rb.waiting) > 0 {
		rb.in.x.PauseBody(false)
	}
	rb.memory = nil
	rb.tail = nil
	rb.waiting = nil
	rb.in.give(rb.in.taken)
	if !rb.writing {
		rb.free()
	}
}

// free closes the file and releases its quota. Freeing 256 MiB may block, so
// each large push does it in a goroutine.
func (rb *recordBuffer) free() {
	n := rb.spooled
	file := rb.file
	spool := rb.in.s.spool
	rb.spooled, rb.file.file = 0, nil
	if file.file == nil {
		spool.Give(n)
		return
	}
	go func() {
		file.close()
		spool.Give(n)
	}()
}

// readBytes is how much of a spool file is read at once.
const readBytes = 256 << 10

// events returns a repeatable iterator over the records. The store's writer
// runs it after the last spool write.
func (rb *recordBuffer) events() iter.Seq2[syncstore.Event, error] {
	memory := rb.memory
	tail := rb.tail
	file := rb.file
	inFile := rb.inFile
	return func(yield func(syncstore.Event, error) bool) {
		if !yieldRecords(memory, yield) {
			return
		}
		if inFile > 0 && !yieldFile(&file, inFile, yield) {
			return
		}
		yieldRecords(tail, yield)
	}
}

// yieldRecords yields the whole records of p and reports whether to go on.
func yieldRecords(p []byte, yield func(syncstore.Event, error) bool) bool {
	rest, ok := nextRecords(p, yield)
	if ok && len(rest) > 0 {
		return yield(syncstore.Event{}, syncwire.ErrRecord)
	}
	return ok
}

// nextRecords yields the complete records in p and returns any partial record
// at its end.
func nextRecords(p []byte, yield func(syncstore.Event, error) bool) (rest []byte, ok bool) {
	var e syncwire.Envelope
	for {
		n, whole, err := syncwire.ReadRecord(p, &e)
		if err != nil {
			yield(syncstore.Event{}, err)
			return nil, false
		}
		if !whole {
			return p, true
		}
		if !yield(syncstore.Event{ID: string(e.EventID), Stream: string(e.StreamID), Envelope: e.Stored}, nil) {
			return nil, false
		}
		p = p[n:]
	}
}

// yieldFile yields the records of a spool file.
func yieldFile(file *spool, size int64, yield func(syncstore.Event, error) bool) bool {
	buf := make([]byte, 0, readBytes)
	for at := int64(0); at < size || len(buf) > 0; {
		kept := len(buf)
		var e syncwire.Envelope
		need, _, _ := syncwire.ReadRecord(buf, &e)
		n := min(int64(max(readBytes-kept, need-kept)), size-at)
		if n <= 0 {
			return yield(syncstore.Event{}, syncwire.ErrRecord)
		}
		buf = append(buf, make([]byte, n)...)
		if err := file.readAt(buf[kept:], at); err != nil {
			yield(syncstore.Event{}, err)
			return false
		}
		at += n
		rest, ok := nextRecords(buf, yield)
		if !ok {
			return false
		}
		buf = append(buf[:0], rest...)
	}
	return true
}
