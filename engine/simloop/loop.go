package simloop

import (
	"sync"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// Loop is a real loop on a simulated reactor, which queues requested turns,
// functions from Later and socket events.
type Loop struct {
	*loop.Loop

	// Executes counts the turns that were scheduled.
	Executes int
	// Refuse, if set, is the error returned by attempts to schedule a turn.
	Refuse error
	// Fatal is the loop's fatal error, if any.
	Fatal error

	clock   *Clock
	pending []*Socket // with an event that was not delivered

	mu     sync.Mutex // also guards the writes to Executes
	queued int
	hops   []func()
}

// NewLoop returns a loop on clock.
func NewLoop(id int, clock *Clock) *Loop {
	l := &Loop{clock: clock}
	l.Loop = loop.New(id, clock, func(err error) { l.Fatal = err })
	l.Bind(l.execute)
	l.BindHop(func(f func()) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.hops = append(l.hops, f)
	})
	return l
}

func (l *Loop) execute() error {
	if l.Refuse != nil {
		return l.Refuse
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Executes++
	l.queued++
	return nil
}

// Woken reports whether a turn or a function from Later is pending.
func (l *Loop) Woken() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.queued > 0 || len(l.hops) > 0
}

// Busy reports whether the loop has anything to do.
func (l *Loop) Busy() bool { return l.Woken() || len(l.pending) > 0 }

// Turn runs a pending turn and reports whether there was one. The turn's time
// runs out after budget clock readings, not counting the initial one. Zero or
// less means no limit.
func (l *Loop) Turn(budget int) bool {
	l.mu.Lock()
	hops := l.hops
	l.hops = nil
	l.mu.Unlock()
	for _, f := range hops {
		f()
	}
	l.mu.Lock()
	queued := l.queued
	l.queued = max(queued-1, 0)
	l.mu.Unlock()
	if queued == 0 {
		return false
	}
	if budget > 0 {
		n := time.Duration(budget)
		l.clock.SetLook((loop.PassBudget + n - 1) / n)
	}
	l.Loop.Turn()
	l.clock.SetLook(0)
	l.clock.Fire()
	return true
}

// Poll delivers the events of the loop's sockets, as the reactor does between
// turns, and returns how many there were.
func (l *Loop) Poll() (events int) {
	pending := l.pending
	l.pending = nil
	for _, s := range pending {
		s.queued = false
		s.deliver()
	}
	return len(pending)
}

// Run polls and turns until nothing is left to do or steps have been taken. It
// reports whether the loop came to rest. Another goroutine may have woken it since.
func (l *Loop) Run(steps int) bool {
	for ; l.Busy(); steps-- {
		if steps <= 0 {
			return false
		}
		l.Poll()
		l.Turn(0)
	}
	return true
}
