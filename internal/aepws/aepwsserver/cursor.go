package aepwsserver

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

// start is where a subscription with a cursor begins (B51).
type start struct {
	from   int64 // number of the first event that it may get
	replay aepws.Replay
	block  *block // may have its first events; nil if none was read
}

// startOf resolves a cursor from memory. If known is false, call readStart in a
// job.
func (h *hub) startOf(in scope, id string, n int64) (s start, known bool) {
	evicted := h.evicted()
	newest := h.tail.next() - 1
	switch {
	case n == 0 && evicted == 0:
		return start{from: 1}, true
	case n > newest:
		return h.gapStart(in, evicted, aepws.ReasonCursorInFuture)
	case n < evicted:
		return h.gapStart(in, evicted, "")
	case n == evicted: // its id cannot be checked any more
		return start{from: n + 1}, true
	}
	switch e := h.tail.at(n); {
	case e == nil:
		return start{}, false
	case !in.hasID(e, id):
		return h.gapStart(in, evicted, aepws.ReasonCursorUnknown)
	}
	return start{from: n + 1}, true
}

// gapStart begins at the oldest event kept, if it is in memory or there is none.
func (h *hub) gapStart(in scope, evicted int64, reason string) (s start, known bool) {
	s = start{from: evicted + 1, replay: aepws.Replay{Gap: true, Reason: reason}}
	if s.from == h.tail.next() {
		return s, true
	}
	e := h.tail.at(s.from)
	if e == nil {
		return s, false
	}
	s.replay.OldestCursor = in.cursor(e)
	return s, true
}

// readStart resolves a cursor from the log. It blocks. The result includes the
// first block, if retention might remove it before a second read.
func (h *hub) readStart(in scope, id string, n int64) (start, error) {
	if n >= h.tail.next() {
		if err := h.store.Refresh(); err != nil {
			return start{}, err
		}
	}
	for range oldestTries {
		s, known := h.startOf(in, id, n)
		if known {
			return s, nil
		}
		if !s.replay.Gap { // the id has to be checked
			e, b, err := h.readEvent(n)
			switch {
			case errors.Is(err, aepwsstore.ErrEvicted):
				continue
			case err != nil:
				return s, err
			case e.number == n && in.hasID(e, id):
				return start{from: n + 1, block: b}, nil
			}
			if s, known = h.gapStart(in, h.evicted(), aepws.ReasonCursorUnknown); known {
				return s, nil
			}
		}
		e, b, err := h.readEvent(s.from)
		switch {
		case errors.Is(err, aepwsstore.ErrEvicted):
			continue
		case err != nil:
			return s, err
		}
		s.from, s.block = e.number, b
		s.replay.OldestCursor = in.cursor(e)
		return s, nil
	}
	return start{}, aepwsstore.ErrEvicted
}

// readEvent returns the first event from a number on. Near the log's start it also returns
// a block of what follows. Elsewhere it reads one row at most: cursors come in no order, so
// their blocks would push each other out of the cache. It blocks.
func (h *hub) readEvent(number int64) (*entry, *block, error) {
	b := h.cached(number)
	if b == nil && number <= h.evicted()+blockEvents {
		b, _ = h.readBlock(number) // if the error concerns this event, it comes again below
	}
	if b != nil {
		return b.at(number), b, nil
	}
	page, err := h.page(number-1, 1)
	if err != nil {
		return nil, nil, err
	}
	return page[0], nil, nil
}

func cursorOf(id string, number int64) string {
	return string(aepws.AppendCursor(nil, id, number))
}
