package stream

import (
	"math"
	"slices"
	"sync/atomic"
)

// NoCursor stands for the absent cursor: live only (F19).
const NoCursor = -1

// Answer is how Join classifies a cursor (section 4).
type Answer uint8

// The answers. With Future the position is 0 and nothing was registered.
const (
	Live     Answer = iota // F19, or c = L: what is published from now on
	Replay                 // F20, F21: held frames, then live
	Outdated               // F20, F22: a notice, then all held frames, then live
	Future                 // F23: above every number
)

// Pin holds the lowest position that the streams of one loop have yet to send.
// All methods except Close are loop only.
type Pin struct {
	ring *Ring

	// Atomic: written by the loop, read at publishing.
	min atomic.Uint64
	_   [40]byte // keeps the pins of two loops off one cache line
}

// Pin registers a loop. The new pin retains no frames.
func (r *Ring) Pin() *Pin {
	p := &Pin{ring: r}
	p.None()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pins = append(r.pins, p)
	return p
}

// SetMin says that no stream of the loop needs a frame below pos.
func (p *Pin) SetMin(pos Pos) { p.min.Store(uint64(pos)) }

// None says that no stream of the loop needs any frame.
func (p *Pin) None() { p.min.Store(math.MaxUint64) }

// Close ends the registration. Any goroutine; a second call does nothing.
func (p *Pin) Close() {
	r := p.ring
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pins = slices.DeleteFunc(r.pins, func(q *Pin) bool { return p == q })
}

// Join classifies a cursor and returns the position to send from. It chooses and pins
// the position under the ring's lock, so no frame is lost or repeated between replay
// and live (F35). A negative cursor means NoCursor.
//
// A cursor above the highest evicted number either names a frame that the ring holds,
// or was never sent in this run. In the second case it comes from a run whose numbering
// was lost, and counts as Outdated.
func (p *Pin) Join(cursor int64) (Pos, Answer) {
	r := p.ring
	r.mu.Lock()
	defer r.mu.Unlock()
	at, answer := r.joinLocked(cursor)
	if answer != Future {
		p.SetMin(min(at, Pos(p.min.Load())))
	}
	return at, answer
}

func (r *Ring) joinLocked(cursor int64) (Pos, Answer) {
	oldest, next := Pos(r.oldest.Load()), Pos(r.next.Load())
	switch {
	case cursor < 0:
		return next, Live
	case cursor > r.last:
		return 0, Future
	case cursor == 0 && r.outdated > 0:
		return oldest, Outdated
	case cursor == r.last:
		return next, Live
	case cursor == 0, cursor == r.outdated:
		return oldest, Replay
	case cursor == r.resume:
		return oldest, Replay
	case cursor < r.outdated:
		return oldest, Outdated
	}
	after, held := r.afterLocked(cursor)
	if !held {
		return oldest, Outdated
	}
	return after, Replay
}
