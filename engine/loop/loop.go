package loop

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// PassBudget is how long one turn of an event loop may run before the sockets are polled
// again (LOOP-1). In measurements, scheduling turn after turn without polling delayed
// reads by 700 ms, whereas polling after 1 ms delays them by 2 ms.
const PassBudget = time.Millisecond

// MaxMail is how many posted functions may wait for one loop. It bounds their memory
// when the loop falls behind.
const MaxMail = 1 << 16

// ErrMailboxFull means that a loop is too far behind to take more mail.
var ErrMailboxFull = errors.New("loop: mailbox is full")

// Clock tells the time. Now must be monotonic.
type Clock interface {
	Now() time.Time
	// AfterFunc calls f on any goroutine after d, as time.AfterFunc.
	AfterFunc(d time.Duration, f func()) Stopper
}

// Stopper is a timer that can be stopped.
type Stopper interface{ Stop() bool }

// SystemClock is the machine's clock.
type SystemClock struct{}

// Now implements Clock.
func (SystemClock) Now() time.Time { return time.Now() }

// AfterFunc implements Clock.
func (SystemClock) AfterFunc(d time.Duration, f func()) Stopper { return time.AfterFunc(d, f) }

// Drainer is work that an event loop does in each of its passes, after its posted
// functions and timers, such as writing events to consumers' sockets. Drain works until
// deadline and reports whether work is left. Loop only.
type Drainer interface {
	Drain(deadline time.Time) (more bool)
}

// Loop is one event loop: its queue of posted functions, its timers, and the tasks that
// it runs in each pass (see Drainer). The connections that the loop serves are used only
// on its goroutine. Fields are grouped by who may access them.
type Loop struct {
	// Immutable after construction.
	ID    int
	clock Clock
	fatal func(error)

	// Set once before the loop runs.
	onPanic func(loopID int, value any)
	execute func() error // schedules Turn on the loop goroutine
	hop     func(func()) // runs a function on another goroutine

	// Owned by the loop.
	drain  []Drainer
	mail   []func() // taken from inbox, being run
	mailAt int
	alarm  alarm
	stats  Stats

	readsLate bool // see ReadsLate

	// Guarded by mu.
	mu    sync.Mutex
	inbox []func()
	room  *sync.Cond // signalled when the inbox was taken

	// Atomic.
	wakeState atomic.Int32 // see stateIdle
	stopping  atomic.Bool
	turns     atomic.Int64
	turnedAt  atomic.Int64 // unix nanoseconds of the last turn
	panics    atomic.Int64

	// Owned by the loop. It is large, so it comes last.
	wheel Wheel
}

// Values of Loop.wakeState. A turn is one pass of the loop over its timers and queued
// work. One is scheduled if and only if the state is stateScheduled. A Wake during a turn
// takes effect only after that turn and after the waiting socket events. So neither a
// loop that wakes itself nor a busy publisher can keep the sockets from being read.
const (
	stateIdle      int32 = iota
	stateScheduled       // a turn is scheduled
	stateRunning         // a turn runs
	stateRunAgain        // a turn runs, and work came that it may not have seen
)

// Stats are one loop's counters.
type Stats struct {
	Turns int64
	// Wakes are the turns that were asked for from outside.
	Wakes int64
	// BusyTime is the time spent in turns.
	BusyTime time.Duration
}

// New returns a loop. fatal is called when the loop can no longer be woken,
// unless it is stopping. Bind must be called before the loop is used.
func New(id int, clock Clock, fatal func(error)) *Loop {
	l := &Loop{ID: id, clock: clock, fatal: fatal, hop: func(f func()) { go f() }}
	l.room = sync.NewCond(&l.mu)
	l.wheel.init(clock.Now())
	return l
}

// Bind sets how a turn is scheduled. execute is called by any goroutine, also from
// within a turn. It must make the loop's goroutine call Turn soon, but not before the
// sockets have been polled. A burst of Wake calls results in one call of execute. Call
// Bind once, before the loop is used.
func (l *Loop) Bind(execute func() error) { l.execute = execute }

// BindHop sets the function with which Loop.Later runs code on another goroutine. Later
// posts its callback to the loop from there. The default starts a goroutine; simulated
// loops use a queue instead. Call it before the loop is used.
func (l *Loop) BindHop(hop func(func())) { l.hop = hop }

// AddDrainer adds work to each turn. Before the loop runs, or loop only.
func (l *Loop) AddDrainer(d Drainer) { l.drain = append(l.drain, d) }

// Now returns the clock's time. Any goroutine.
func (l *Loop) Now() time.Time { return l.clock.Now() }

// Wake requests a turn; repeated calls are coalesced. Work published before Wake is
// never missed, because a turn clears the request before it looks for work. Any
// goroutine.
func (l *Loop) Wake() {
	for {
		switch l.wakeState.Load() {
		case stateIdle:
			if l.wakeState.CompareAndSwap(stateIdle, stateScheduled) {
				l.scheduleTurn()
				return
			}
		case stateRunning:
			if l.wakeState.CompareAndSwap(stateRunning, stateRunAgain) {
				return
			}
		default: // a turn is already pending
			return
		}
	}
}

// TurnScheduled reports whether a turn is scheduled. Any goroutine.
func (l *Loop) TurnScheduled() bool { return l.wakeState.Load() == stateScheduled }

// scheduleTurn asks the reactor for a turn. The state must be stateScheduled.
func (l *Loop) scheduleTurn() {
	if err := l.execute(); err != nil {
		l.wakeState.Store(stateIdle)
		if !l.stopping.Load() {
			l.fatal(fmt.Errorf("loop %d cannot be woken: %w", l.ID, err))
		}
	}
}

// Stats returns the counters. Loop only.
func (l *Loop) Stats() Stats { return l.stats }

// SetStopping makes failed wakes harmless: the relay is shutting down.
func (l *Loop) SetStopping() {
	l.stopping.Store(true)
	l.mu.Lock()
	l.room.Broadcast()
	l.mu.Unlock()
}

// Post runs f on the loop. Any goroutine. Functions posted by one goroutine run
// in order. It returns ErrMailboxFull, and drops f, when MaxMail wait.
func (l *Loop) Post(f func()) error {
	l.mu.Lock()
	if len(l.inbox) >= MaxMail {
		l.mu.Unlock()
		return ErrMailboxFull
	}
	l.inbox = append(l.inbox, f)
	l.mu.Unlock()
	l.Wake()
	return nil
}

// PostOrLater runs f on the loop, like Post. If the queue of posted functions is full, it
// falls back to Later, which waits for room on another goroutine, so f may run out of
// order. It never blocks. Each waiting f costs a goroutine, so the caller must bound
// their number. Any goroutine.
func (l *Loop) PostOrLater(f func()) {
	if l.Post(f) != nil {
		l.Later(f)
	}
}

// Later runs f on the loop after the reactor has polled its sockets. It posts
// from another goroutine, so work that reschedules itself starves nothing. Any
// goroutine.
func (l *Loop) Later(f func()) {
	l.hop(func() {
		for l.Post(f) != nil && !l.stopping.Load() {
			l.awaitMail()
		}
	})
}

// awaitMail waits until the mailbox has room, or the loop is stopping.
func (l *Loop) awaitMail() {
	l.mu.Lock()
	for len(l.inbox) >= MaxMail && !l.stopping.Load() {
		l.room.Wait()
	}
	l.mu.Unlock()
}

// Turn runs posted functions, timers and drainers for about PassBudget. Remaining work
// continues in another turn, after the reactor has read its sockets. Loop only; see
// Bind.
func (l *Loop) Turn() {
	if l.wakeState.Swap(stateRunning) == stateScheduled { // before any work is looked for
		l.stats.Wakes++
	}
	more := true
	defer func() { l.endTurn(more) }()
	start := l.clock.Now()
	deadline := start.Add(PassBudget)
	more = l.readMail(deadline)
	timersLeft := l.fireTimers(start)
	for _, d := range l.drain {
		if l.drainOne(d, deadline) {
			more = true
		}
	}
	if timersLeft {
		more = true
	} else {
		l.setAlarm()
	}
	l.turns.Add(1)
	end := l.clock.Now()
	l.turnedAt.Store(end.UnixNano())
	l.stats.Turns++
	l.stats.BusyTime += end.Sub(start)
}

// endTurn marks the loop idle, or schedules the next turn if there is more work.
func (l *Loop) endTurn(more bool) {
	if !more && l.wakeState.CompareAndSwap(stateRunning, stateIdle) {
		return
	}
	l.wakeState.Store(stateScheduled)
	l.scheduleTurn()
}

// SetReadsLate records whether the loop is so overloaded that new input is delayed; see
// ReadsLate. The reactor, which polls the sockets, calls it before Turn. After passing
// true, it must later pass false and call Turn again, so that the loop learns that the
// overload has ended. Loop only.
func (l *Loop) SetReadsLate(late bool) { l.readsLate = late }

// ReadsLate reports whether the loop is overloaded with input: the reactor has spent so
// long on the sockets that one poll reported that newly arrived input is noticeably
// delayed. Loop only.
func (l *Loop) ReadsLate() bool { return l.readsLate }

// ReadMail runs the functions queued by Post now, for at most about PassBudget, without
// waiting for the loop's next pass. A connection calls it before handling input, so that
// a function posted before the input was sent takes effect first. Loop only.
func (l *Loop) ReadMail() {
	if b := l.wakeState.Load(); b == stateScheduled || b == stateRunAgain { // otherwise there is no mail
		l.readMail(l.clock.Now().Add(PassBudget))
	}
}

// drainOne runs d and recovers a panic, so the other drainers still run. d's remaining
// work then waits for the next Wake, so a broken drainer does not spin.
func (l *Loop) drainOne(d Drainer, deadline time.Time) (more bool) {
	defer l.Recover()
	return d.Drain(deadline)
}

// readMail runs posted functions until deadline and reports whether some are
// left.
func (l *Loop) readMail(deadline time.Time) bool {
	for n := 0; ; n++ {
		if l.mailAt == len(l.mail) {
			clear(l.mail)
			l.mailAt = 0
			l.mu.Lock()
			l.mail, l.inbox = l.inbox, l.mail[:0]
			l.room.Broadcast()
			l.mu.Unlock()
			if len(l.mail) == 0 {
				return false
			}
		}
		// Reading the clock costs more than a typical function, so check every 32.
		if n&31 == 31 && l.clock.Now().After(deadline) {
			return true
		}
		f := l.mail[l.mailAt]
		l.mail[l.mailAt] = nil
		l.mailAt++
		l.guard(f)
	}
}

// Contain runs f and counts a panic in it instead of letting it end the loop.
// Loop only.
func (l *Loop) Contain(f func()) { l.guard(f) }

func (l *Loop) guard(f func()) {
	defer l.Recover()
	f()
}

// Recover counts a panic and swallows it. It is deferred around code that
// belongs to one connection.
func (l *Loop) Recover() {
	if r := recover(); r != nil {
		l.CountPanic(r)
	}
}

// CountPanic counts a panic that the caller has recovered. Any goroutine.
func (l *Loop) CountPanic(value any) {
	l.panics.Add(1)
	if l.onPanic != nil {
		l.onPanic(l.ID, value)
	}
}

// OnPanic registers f to be called for each recovered panic, on the goroutine
// that panicked. Call it before the loop runs.
func (l *Loop) OnPanic(f func(loopID int, value any)) { l.onPanic = f }

// Panics returns how many panics were contained. Any goroutine.
func (l *Loop) Panics() int64 { return l.panics.Load() }

// NoteResting sets LastTurn to now. The reactor calls it, instead of asking for an empty
// turn, when it knows that the loop waits for work. Any goroutine.
func (l *Loop) NoteResting() { l.turnedAt.Store(l.clock.Now().UnixNano()) }

// LastTurn returns when the loop last finished a turn or was found resting, the zero time
// if never. Any goroutine.
func (l *Loop) LastTurn() time.Time {
	if ns := l.turnedAt.Load(); ns != 0 {
		return time.Unix(0, ns)
	}
	return time.Time{}
}

// Turns returns the number of turns. Any goroutine.
func (l *Loop) Turns() int64 { return l.turns.Load() }
