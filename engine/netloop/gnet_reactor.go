//go:build linux && !portable

package netloop

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/panjf2000/gnet/v2"
)

// longPoll is how long the sockets of one poll may take before reads count as late.
const longPoll = 20 * time.Millisecond

// reactorDriver is gnet's part of a reactor.
type reactorDriver struct {
	// Set once, before the loop is woken.
	el     gnet.EventLoop
	wakeFD int // the keeper socket's other end; a write schedules a turn

	// Owned by the loop.
	closing  bool               // Run is scheduled
	current  *conn              // inside its OnOpen or OnTraffic
	detached map[*conn]struct{} // half-closed, and unknown to gnet
	pollFrom time.Duration      // meter.Busy at the first turn between reads since handleWake; else 0
	alarm    alarm

	// Atomic.
	epoll atomic.Pointer[int] // gnet's epoll set; nil if reads cannot pause
}

// execute is the doorbell of the loop: any goroutine. Before the loops run it
// does nothing, since starting rings each of them once.
func (r *reactor) execute() error {
	s := r.srv
	s.wakeMu.RLock()
	defer s.wakeMu.RUnlock()
	switch {
	case s.wakesStopped:
		return ErrStopped
	case r.el == nil:
		return nil
	}
	return writeWakeByte(r.wakeFD)
}

// handleWake runs the turn that the doorbell has asked for. Loop only.
func (r *reactor) handleWake() {
	r.pollFrom = 0
	r.loop.SetReadsLate(false)
	r.run()
}

// runBetweenReads runs an overdue turn. The doorbell waits among the other sockets, so the time
// for which it stays unanswered is also what new input waits (R2713). It has rung, so
// handleWake follows. Loop only.
func (r *reactor) runBetweenReads() {
	if r.pollFrom == 0 {
		r.pollFrom = r.meter.Busy
	}
	r.loop.SetReadsLate(r.meter.Busy-r.pollFrom >= longPoll)
	r.run()
}

// doom puts c on the list of connections to close. Loop only.
func (r *reactor) queueClose(c *conn) {
	if r.current == c {
		return // the event's return value closes it
	}
	r.toClose = append(r.toClose, c)
	r.closeSoon()
}

// closeSoon schedules Run if any connection waits to be closed. That fails only
// when the loops are ending, which closes the connections anyway.
func (r *reactor) closeSoon() {
	if len(r.toClose) > 0 && !r.closing {
		r.closing = r.el.Execute(context.Background(), r) == nil
	}
}

// Run implements gnet.Runnable and closes the marked connections. Tasks run
// after all events of a poll; closing during a turn, which is one of those
// events, could leave later events pointing at a closed connection. It always
// returns nil, because a task's error could stop the reactor. Loop only.
func (r *reactor) Run(context.Context) error {
	r.closing = false
	r.closeSome()
	return nil
}

// writeWakeByte writes one byte. A full buffer counts as success: the other end is
// readable.
func writeWakeByte(fd int) error {
	_, err := writeSocket(fd, wakeByte[:])
	return err
}

var wakeByte = [1]byte{1}
