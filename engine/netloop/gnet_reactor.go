//go:build linux && !portable

package netloop

import (
	"context"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/panjf2000/gnet/v2"
	"golang.org/x/sys/unix"
)

// longPoll is how long the reactor may spend on the sockets of one poll before it reports
// overload through loop.Loop.ReadsLate. New input waits for the next poll, so this is
// also the delay that it suffers. The time includes the loop's turns between those
// sockets, and the overload ends with the poll. The value is far above a turn's length,
// so that an ordinary burst does not count.
const longPoll = 20 * time.Millisecond

// reactorDriver is gnet's part of a reactor.
type reactorDriver struct {
	// Set once, before the loop is woken.
	el     gnet.EventLoop
	wakeFD int // the wake-up socket's other end; a write schedules a turn

	// Owned by the loop.
	closing  bool               // Run is scheduled
	current  *conn              // inside its OnOpen or OnTraffic
	detached map[*conn]struct{} // half-closed, and unknown to gnet
	pollFrom time.Duration      // meter.Busy at the first turn between reads since handleWake; else 0
	alarm    alarm

	// Atomic.
	epoll atomic.Pointer[int] // gnet's epoll set; nil if reads cannot pause
}

// execute asks the event loop for a turn by writing to its wake-up socket. Before the
// loops run it does nothing, since startLoops wakes each of them once. Any goroutine.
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

// handleWake runs a turn when the wake-up socket is readable. Loop only.
func (r *reactor) handleWake() {
	r.pollFrom = 0
	r.loop.SetReadsLate(false)
	r.run()
}

// runBetweenReads runs an overdue turn of the loop between the reads of two connections,
// and tells the loop whether new input is being delayed. The socket that wakes the loop
// waits in line with the other sockets, so the time for which it stays unread also
// measures how long new input waits. That socket is already readable, so handleWake will
// follow and reset Loop.ReadsLate. Loop only.
func (r *reactor) runBetweenReads() {
	if r.pollFrom == 0 {
		r.pollFrom = r.meter.Busy
	}
	r.loop.SetReadsLate(r.meter.Busy-r.pollFrom >= longPoll)
	r.run()
}

// mayHaveInput reports whether anything in the loop's epoll set is ready, or that is
// unknown. It takes no event from the loop. Any goroutine.
func (r *reactor) mayHaveInput() bool {
	set := r.epoll.Load()
	if set == nil {
		return true
	}
	// The call does not wait, so it is raw. An ordinary one would wake Go's monitor thread.
	fd := unix.PollFd{Fd: int32(*set), Events: unix.POLLIN}
	var noWait unix.Timespec
	ready, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&fd)), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
	return ready != 0 || errno != 0
}

// queueClose puts c on the list of connections to close. Loop only.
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

// Run implements gnet.Runnable and closes the connections that are marked for closing.
// gnet runs such tasks after all the socket events of a poll. The loop's turn runs as
// one of those events, so closing there could leave later events pointing at a closed
// connection. Run always returns nil, because a task's error could stop the reactor.
// Loop only.
func (r *reactor) Run(context.Context) error {
	r.closing = false
	r.closeSome()
	return nil
}

// writeWakeByte writes one byte to a wake-up socket. A full buffer counts as success,
// because the loop's end is then readable already.
func writeWakeByte(fd int) error {
	_, err := writeSocket(fd, wakeByte[:])
	return err
}

var wakeByte = [1]byte{1}
