package sync

import (
	"bytes"
	"errors"
	"fmt"
	"iter"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/store/syncstore"
)

var errPanicked = errors.New("sync: spool: the write panicked")

// held buffers the envelopes of a push as records: in memory up to memoryBytes,
// then in a spool file. The connection cannot be paused, so records that wait
// for the disk stay in memory too. They count against both the relay's budget
// and the spool quota.
//
// Owned by the loop, except for the file: it belongs to the running job while
// writing is set, and to the store's writer while that reads it.
type held struct {
	in        *intake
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

func (h *held) init(in *intake, onWritten func(error)) {
	h.in, h.onWritten, h.file.dir = in, onWritten, in.s.parts.SpoolDir
}

// add appends a copy of the envelope.
func (h *held) add(e *syncwire.Envelope) error {
	if h.dropped {
		return nil
	}
	before := len(h.tail)
	h.tail = syncwire.AppendRecord(h.tail, e)
	n := int64(len(h.tail) - before)
	if !h.in.take(n) {
		return busyError(h.in.w.BudgetReason())
	}
	if h.memory == nil && len(h.tail) <= memoryBytes {
		return nil
	}
	if h.memory == nil { // the records before this one stay in memory
		h.memory, h.tail = h.tail[:before:before], bytes.Clone(h.tail[before:])
	}
	if !h.in.s.spool.Take(n) {
		return busyError(fmt.Sprintf("pushes in progress are larger than %d bytes (fixed limit)", spoolBytes))
	}
	h.spooled += n
	if len(h.tail) >= spoolPiece {
		h.waiting = append(h.waiting, h.tail)
		h.tail = nil
		return h.write()
	}
	return nil
}

// write starts a job that writes the queued pieces, unless one is running.
func (h *held) write() error {
	if h.writing || len(h.waiting) == 0 {
		return nil
	}
	pieces, l := h.waiting, h.in.w.Loop()
	h.waiting = nil
	err := h.in.x.Go(func() func(*serve.Exchange) {
		err := errPanicked
		defer func() { l.PostOrLater(func() { h.wrote(pieces, err) }) }() // even if the client has gone
		err = h.file.write(pieces)
		return func(*serve.Exchange) {}
	})
	if err != nil {
		return busyError(h.in.w.JobsReason(err))
	}
	h.writing = true
	return nil
}

// wrote is called on the loop after a write.
func (h *held) wrote(pieces [][]byte, err error) {
	h.writing = false
	if h.dropped {
		h.free()
		return
	}
	var n int64
	for _, p := range pieces {
		n += int64(len(p))
	}
	h.inFile += n
	h.in.give(n)
	if err == nil {
		err = h.write()
	}
	h.onWritten(err)
}

// drop discards all records. The file is closed after any write in progress.
func (h *held) drop() {
	h.dropped = true
	h.memory, h.tail, h.waiting = nil, nil, nil
	h.in.give(h.in.taken)
	if !h.writing {
		h.free()
	}
}

// free closes the file and releases its quota. Freeing 256 MiB may block, so
// each large push does it in a goroutine.
func (h *held) free() {
	n, file, spool := h.spooled, h.file, h.in.s.spool
	h.spooled, h.file.file = 0, nil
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
func (h *held) events() iter.Seq2[syncstore.Event, error] {
	memory, tail, file, inFile := h.memory, h.tail, h.file, h.inFile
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
