//go:build unix && (!linux || portable)

package netloop

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
)

// reactorDriver is the net driver's part of a reactor: a goroutine that works in
// rounds.
type reactorDriver struct {
	// Immutable after construction.
	work     chan struct{} // holds a token when a round is due
	arrivals chan *conn    // accepted, not yet opened

	// Owned by the loop.
	open  map[*conn]struct{}
	buf   []byte // for the reads of all connections
	out   writeCall
	round []*conn // taken from ready, being handled

	// Guarded by readyMu.
	readyMu sync.Mutex
	ready   []*conn // to be examined, each at most once

	// Atomic.
	woken atomic.Bool // a turn is due
}

// execute asks the loop's goroutine for a turn. Any goroutine, at any time.
func (r *reactor) execute() error {
	r.woken.Store(true)
	r.signal()
	return nil
}

func (r *reactor) signal() {
	select {
	case r.work <- struct{}{}:
	default:
	}
}

// mayHaveInput is always true, because not all that this driver does counts as an event.
// So every probe wakes the loop, which is cheap: it sleeps on a channel.
func (r *reactor) mayHaveInput() bool { return true }

// notify has the next round examine c. Any goroutine.
func (r *reactor) notify(c *conn) {
	r.readyMu.Lock()
	if !c.queued {
		c.queued = true
		r.ready = append(r.ready, c)
	}
	r.readyMu.Unlock()
	r.signal()
}

// serve is the loop's goroutine.
func (r *reactor) serve() {
	defer r.finish()
	for {
		select {
		case <-r.srv.halt:
			return
		case <-r.work:
		}
		for range len(r.arrivals) {
			(<-r.arrivals).open()
		}
		r.examineReady()
		if r.woken.Swap(false) {
			r.run()
		}
		if len(r.toClose) > 0 {
			r.closeSome()
		}
		if len(r.work) > 0 {
			runtime.Gosched() // a busy loop must let its sockets' goroutines report
		}
	}
}

func (r *reactor) examineReady() {
	r.readyMu.Lock()
	r.round, r.ready = r.ready, r.round
	for _, c := range r.round {
		c.queued = false
	}
	r.readyMu.Unlock()
	for _, c := range r.round {
		c.examine()
		if r.turnIsOverdue() && r.woken.Swap(false) {
			r.run()
		}
	}
	clear(r.round)
	if r.round = r.round[:0]; cap(r.round) > keptList {
		r.round = nil
	}
}

// finish closes the connections of a loop that ends. Before Stop, only
// runtime.Goexit in a handler can end it.
func (r *reactor) finish() {
	for c := range r.open {
		c.closeNow()
	}
	r.srv.fail(fmt.Errorf("%w: loop %d ended", ErrLoopDied, r.loop.ID))
}

// queueClose puts c on the list of connections to close. Loop only.
func (r *reactor) queueClose(c *conn) { r.toClose = append(r.toClose, c) }

// closeSoon has nothing to schedule: every round ends with the closes.
func (r *reactor) closeSoon() {}

func (r *reactor) canPause() bool { return true }
