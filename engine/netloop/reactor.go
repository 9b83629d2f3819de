package netloop

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/panjf2000/gnet/v2"

	"github.com/sluice-relay/sluice/engine/loop"
)

// reactor is one event loop of the library with the loop.Loop that runs on it.
type reactor struct {
	// Immutable after construction.
	srv  *Server
	loop *loop.Loop

	// Set once, before the loop is woken.
	el   gnet.EventLoop
	bell int // the keeper socket's other end; a write schedules a turn

	// Owned by the loop.
	meter    meter
	waking   []*conn // taken from writable, being handled
	wakingAt int
	doomed   []*conn            // to be closed, each at most once
	closing  bool               // Run is scheduled
	current  *conn              // inside its OnOpen or OnTraffic
	reasons  map[*conn]error    // errors for OnClose; none for an orderly close
	detached map[*conn]struct{} // half-closed, and unknown to gnet
	scratch  []byte             // for input that nobody reads

	// Guarded by mu.
	mu       sync.Mutex
	writable []*conn // once for each arming: events are one-shot

	// Atomic.
	epoll atomic.Pointer[int] // gnet's epoll set; nil if reads cannot pause
	conns atomic.Int64        // including pending registrations
}

const (
	// drainStride is how many connections are handled between clock checks; a
	// write costs 7 to 9 us.
	drainStride = 8
	// keptList is the capacity above which an emptied list is given back.
	keptList = 1024
	// scratchBytes is the size of a loop's buffer for discarded input.
	scratchBytes = 16 << 10
)

// execute is the doorbell of the loop: any goroutine. Before the loops run it
// does nothing, since starting rings each of them once.
func (r *reactor) execute() error {
	s := r.srv
	s.bell.RLock()
	defer s.bell.RUnlock()
	switch {
	case s.bellShut:
		return ErrStopped
	case r.el == nil:
		return nil
	}
	return ringBell(r.bell)
}

// run runs one turn when the keeper socket is readable. Loop only.
func (r *reactor) run() {
	r.meter.enter()
	defer r.meter.leave()
	r.turn()
	r.closeSoon() // connections marked after Drain ran
}

func (r *reactor) turn() {
	defer r.loop.Recover()
	r.loop.Turn()
}

// wake notes that c is writable. Any goroutine.
func (r *reactor) wake(c *conn) {
	r.mu.Lock()
	r.writable = append(r.writable, c)
	r.mu.Unlock()
	r.loop.Ring()
}

// Drain implements loop.Drainer. It delivers writability events and schedules
// pending closes.
func (r *reactor) Drain(deadline time.Time) (more bool) {
	r.closeSoon()
	for n := 1; r.nextWritable(); n++ {
		if n%drainStride == 0 && !r.loop.Now().Before(deadline) {
			return r.wakingAt < len(r.waking)
		}
	}
	return false
}

// closeSoon schedules Run if any connection waits to be closed. That fails only
// when the loops are ending, which closes the connections anyway.
func (r *reactor) closeSoon() {
	if len(r.doomed) > 0 && !r.closing {
		r.closing = r.el.Execute(context.Background(), r) == nil
	}
}

// Run implements gnet.Runnable and closes the marked connections. Tasks run
// after all events of a poll; closing during a turn, which is one of those
// events, could leave later events pointing at a closed connection. It always
// returns nil, because a task's error could stop the reactor. Loop only.
func (r *reactor) Run(context.Context) error {
	r.meter.enter()
	defer r.meter.leave()
	r.closing = false
	deadline := r.loop.Now().Add(loop.PassBudget)
	for n := 1; len(r.doomed) > 0; n++ {
		r.closeDoomed()
		if n%drainStride == 0 && len(r.doomed) > 0 && !r.loop.Now().Before(deadline) {
			r.loop.Ring() // let the sockets run first
			break
		}
	}
	return nil
}

// nextWritable passes on one event and reports whether there was one.
func (r *reactor) nextWritable() bool {
	if r.wakingAt == len(r.waking) {
		r.wakingAt = 0
		spent := r.waking[:0]
		if cap(spent) > keptList {
			spent = nil
		}
		r.mu.Lock()
		r.waking, r.writable = r.writable, spent
		r.mu.Unlock()
		if len(r.waking) == 0 {
			return false
		}
	}
	c := r.waking[r.wakingAt]
	r.waking[r.wakingAt] = nil
	r.wakingAt++
	c.becameWritable()
	return true
}

// doom puts c on the list of connections to close. Loop only.
func (r *reactor) doom(c *conn) {
	if r.current == c {
		return // the event's return value closes it
	}
	r.doomed = append(r.doomed, c)
	r.closeSoon()
}

func (r *reactor) closeDoomed() {
	last := len(r.doomed) - 1
	c := r.doomed[last]
	r.doomed[last] = nil
	r.doomed = r.doomed[:last]
	if last == 0 && cap(r.doomed) > keptList {
		r.doomed = nil
	}
	switch {
	case c.closed:
	case c.input == inputEnded:
		c.closeDetached()
	default:
		_ = r.el.Close(c.g) // closes a paused socket too, but reports an error
	}
}

// discardBuffer returns the loop's buffer for input that nobody reads.
func (r *reactor) discardBuffer() []byte {
	if r.scratch == nil {
		r.scratch = make([]byte, scratchBytes)
	}
	return r.scratch
}
