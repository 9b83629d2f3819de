package netloop

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// reactor is one event loop with the loop.Loop that runs on it.
type reactor struct {
	// Immutable after construction.
	srv  *Server
	loop *loop.Loop

	reactorDriver

	// Owned by the loop.
	meter    meter
	rungAt   time.Duration // meter.Busy when a read first found the loop rung; else 0
	waking   []*conn       // taken from writable, being handled
	wakingAt int
	doomed   []*conn           // to be closed, each at most once
	reasons  map[*conn]error   // errors for OnClose; none for an orderly close
	windows  map[*conn]*window // of the streams that have outgrown the fixed buffer
	scratch  []byte            // for input that nobody reads

	// Guarded by mu.
	mu       sync.Mutex
	writable []*conn // once for each arming: events are one-shot

	// Atomic.
	conns atomic.Int64 // including pending registrations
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

// run runs one turn after the doorbell has rung. Loop only.
func (r *reactor) run() {
	r.meter.enter()
	defer r.meter.leave()
	r.turn()
	r.closeSoon() // connections marked after Drain ran
	r.rungAt = 0
}

// turnIsOverdue reports, after a read, whether reads have kept a turn waiting for as long as
// a turn may take. One poll can report thousands of sockets. With only one turn for each poll,
// a busy loop would spend its time on taking events, and deliver them ever later. When the two
// alternate, input waits instead, and gets cheaper, because each read then brings more. Loop only.
func (r *reactor) turnIsOverdue() bool {
	if !r.loop.IsRung() {
		return false
	}
	if r.rungAt == 0 {
		r.rungAt = r.meter.Busy
	}
	return r.meter.Busy-r.rungAt >= loop.PassBudget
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

// closeSome closes marked connections for about one PassBudget. Loop only.
func (r *reactor) closeSome() {
	r.meter.enter()
	defer r.meter.leave()
	deadline := r.loop.Now().Add(loop.PassBudget)
	for n := 1; len(r.doomed) > 0; n++ {
		r.closeDoomed()
		if n%drainStride == 0 && len(r.doomed) > 0 && !r.loop.Now().Before(deadline) {
			r.loop.Ring() // let the sockets run first
			break
		}
	}
}

func (r *reactor) closeDoomed() {
	last := len(r.doomed) - 1
	c := r.doomed[last]
	r.doomed[last] = nil
	r.doomed = r.doomed[:last]
	if last == 0 && cap(r.doomed) > keptList {
		r.doomed = nil
	}
	if !c.closed {
		c.closeNow()
	}
}

// discardBuffer returns the loop's buffer for input that nobody reads.
func (r *reactor) discardBuffer() []byte {
	if r.scratch == nil {
		r.scratch = make([]byte, scratchBytes)
	}
	return r.scratch
}
