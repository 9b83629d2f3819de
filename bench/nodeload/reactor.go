package nodeload

import (
	"context"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluice-relay/sluice/engine/simloop"
)

// pollEvents is how many sockets are served between two turns: the size of
// gnet's first list of events.
const pollEvents = 128

// cost is the CPU time of a loop's work.
type cost struct {
	total   time.Duration
	longest time.Duration // of a turn, or of the sockets' events between two turns
}

// reactor polls simulated sockets, turns the loop, and times both.
type reactor struct {
	ctx   context.Context
	clock *simloop.Clock
	loop  *simloop.Loop
	// first and last are the queue of consumers that have something to send.
	first, last *consumer
	input       []byte // the buffer of all reads
	spent       cost
}

func newReactor(ctx context.Context) *reactor {
	r := &reactor{ctx: ctx, clock: simloop.NewClock()}
	r.loop = simloop.NewLoop(0, r.clock)
	return r
}

// cpuTime reads the CPU clock of the thread or the process.
func cpuTime(clock int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(clock, &t) // both clocks exist on every supported system
	return time.Duration(t.Nano())
}

// timed runs f as one piece of the loop's work.
func (r *reactor) timed(f func()) {
	before, last := cpuTime(unix.CLOCK_THREAD_CPUTIME_ID), time.Now()
	r.clock.SetDrift(func() time.Duration {
		d := time.Since(last)
		last = last.Add(d)
		return d
	})
	f()
	r.clock.Now()
	r.clock.SetDrift(nil)
	took := cpuTime(unix.CLOCK_THREAD_CPUTIME_ID) - before
	r.spent = cost{r.spent.total + took, max(r.spent.longest, took)}
	r.clock.Fire()
}

// step polls and turns once, and reports whether there was anything to do.
func (r *reactor) step() bool {
	if r.first == nil && !r.loop.Busy() {
		return false
	}
	r.timed(func() {
		for n := r.loop.Poll(); n < pollEvents && r.first != nil; n++ {
			c := r.first
			r.first, c.next = c.next, nil
			c.send()
		}
	})
	if r.loop.Woken() {
		r.timed(func() { r.loop.Turn(0) })
	}
	return true
}

// enqueue has a later poll call c.send.
func (r *reactor) enqueue(c *consumer) {
	if r.first == nil {
		r.first = c
	} else {
		r.last.next = c
	}
	r.last = c
}

// settle works until nothing is left to do.
func (r *reactor) settle() {
	for r.ctx.Err() == nil && r.step() {
	}
}

// each calls event for all consumers, for batch of them before each poll.
func (r *reactor) each(consumers []consumer, batch int, event func(*consumer)) {
	for len(consumers) > 0 && r.ctx.Err() == nil {
		some := consumers[:min(len(consumers), batch)]
		for i := range some {
			event(&some[i])
		}
		for consumers = consumers[len(some):]; r.step() && r.first != nil; {
		}
	}
	r.settle()
}

// beside runs f on another goroutine, and the loop until f returns.
func (r *reactor) beside(f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	for {
		r.settle()
		select {
		case err := <-done:
			return err
		case <-time.After(100 * time.Microsecond): // a simulated loop has no wake-up socket to wait for
		}
	}
}
