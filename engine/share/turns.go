package share

import (
	"maps"
	"runtime"
	"sync"
	"time"
)

const (
	// Slice is how long work may occupy one of the execution slots of a Turns before
	// Yield lets other tenants' work go first. It bounds the wait for a slot, and is long
	// enough to make the cost of a switch negligible.
	Slice = 2 * time.Millisecond
	// maxSuspended bounds how many pieces of work may be paused in Yield, because each
	// keeps its goroutine and memory.
	maxSuspended = 16
	// A holder counts as heavy when it has worked for heavyUse within usePeriod, which is a
	// tenth of one execution slot's time. Only heavy holders are reported as throttled (see
	// NewTurns), so that an ordinary short wait is not.
	heavyUse  = 100 * time.Millisecond
	usePeriod = time.Second
	// forgetAfter is how long an idle holder is remembered, together with the time
	// charged to it. Forgetting bounds the memory for holders that have left.
	forgetAfter = time.Minute
)

// Turns runs work in a fixed number of slots, and gives every holder an equal share of
// their time. A holder's work starts in the order of arrival. A holder may have as many
// pieces of work started as there are slots, and no more, so a holder that is alone can
// use all slots.
//
// Callers must bound the work that waits. Idle holders are forgotten while other work
// runs (R3507).
type Turns struct {
	// Immutable after construction.
	slots int
	held  func(holder string)

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	holders   map[string]*holder
	queue     Queue[*holder] // those with work that could run, each once
	running   int
	suspended int
	sweptAt   time.Time
}

// holder is guarded by Turns.mu.
type holder struct {
	name      string
	flow      Flow
	waiting   []*Turn // not begun
	suspended []*Turn
	begun     int // running or suspended
	queued    bool
	used      time.Duration // since usedFrom
	usedFrom  time.Time
}

// Turn is one piece of work. Only its goroutine may use it.
type Turn struct {
	turns  *Turns
	holder *holder
	work   func(*Turn)   // set until work of Go has a goroutine
	wake   chan struct{} // gets an element with each slot, once it has one
	began  time.Time     // when it last got a slot
}

// NewTurns returns a Turns that runs at most slots pieces of work at a time. held, which
// may be nil, is called with the name of a holder that is being throttled: it has
// recently used much time, and had to wait for a holder that used less. held must not
// block or call the Turns.
func NewTurns(slots int, held func(holder string)) *Turns {
	return &Turns{slots: slots, held: held, holders: map[string]*holder{}}
}

// Do waits for a slot and calls work in it.
func (t *Turns) Do(name string, work func(*Turn)) {
	turn := &Turn{turns: t, wake: make(chan struct{}, 1)}
	t.add(name, turn)
	turn.await()
	defer func() { t.finish(turn).start() }()
	work(turn)
}

// Go has work called in a slot, and does not block. Work that waits has no goroutine.
func (t *Turns) Go(name string, work func(*Turn)) { t.add(name, &Turn{turns: t, work: work}) }

// Waiting returns how much of a holder's work has not begun.
func (t *Turns) Waiting(name string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.holders[name]; h != nil {
		return len(h.waiting)
	}
	return 0
}

// Yield gives up the work's execution slot if the work has run for a Slice, so that
// holders that have used less time go first, and returns when the work has a slot again.
// Before a Slice has passed, it only reads the clock. The work keeps its slot if
// maxSuspended others are paused already. Long work should call it often, but never while
// holding a lock that another holder's work may need. It does nothing on a nil Turn.
func (turn *Turn) Yield() {
	if turn == nil || time.Since(turn.began) < Slice {
		return
	}
	if turn.wake == nil {
		turn.wake = make(chan struct{}, 1)
	}
	turn.turns.suspend(turn).start()
	turn.await()
}

func (t *Turns) add(name string, turn *Turn) {
	t.mu.Lock()
	h := t.holders[name]
	if h == nil {
		h = &holder{name: name}
		t.holders[name] = h
	}
	turn.holder = h
	h.waiting = append(h.waiting, turn)
	t.enqueueLocked(h)
	next := t.nextLocked()
	t.mu.Unlock()
	next.start()
}

// suspend returns the work that gets the slot, which may be the same.
func (t *Turns) suspend(turn *Turn) (next *Turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.suspended == maxSuspended {
		t.chargeLocked(turn)
		return turn
	}
	t.suspended++
	turn.holder.suspended = append(turn.holder.suspended, turn)
	return t.passOnLocked(turn)
}

// finish returns the work that gets the slot, or nil.
func (t *Turns) finish(turn *Turn) (next *Turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	turn.holder.begun--
	return t.passOnLocked(turn)
}

func (t *Turns) passOnLocked(turn *Turn) (next *Turn) {
	from := turn.holder
	t.chargeLocked(turn)
	t.running--
	t.enqueueLocked(from)
	next = t.nextLocked()
	if next == nil || t.held == nil {
		return next
	}
	if to := next.holder; to.used >= heavyUse && to.used > from.used && time.Since(to.usedFrom) < usePeriod {
		t.held(to.name)
	}
	return next
}

// chargeLocked charges the holder of the work turn for the time since that work got its
// execution slot. If no other work was running or waiting, that time does not move the
// holder back in the queue.
func (t *Turns) chargeLocked(turn *Turn) {
	h, now := turn.holder, time.Now()
	took := now.Sub(turn.began)
	if t.queue.Len() > 0 || t.running > 1 {
		t.queue.Charge(&h.flow, int64(took))
	}
	if now.Sub(h.usedFrom) >= usePeriod {
		h.used, h.usedFrom = 0, now
	}
	h.used += took
	t.forgetIdleLocked(now)
}

// forgetIdleLocked deletes the holders that have been idle for forgetAfter. That scans
// all holders, so it runs at most once in that period.
func (t *Turns) forgetIdleLocked(now time.Time) {
	if now.Sub(t.sweptAt) < forgetAfter {
		return
	}
	t.sweptAt = now
	maps.DeleteFunc(t.holders, func(_ string, h *holder) bool {
		return h.begun == 0 && len(h.waiting) == 0 && now.Sub(h.usedFrom) >= forgetAfter
	})
}

func (t *Turns) enqueueLocked(h *holder) {
	canRun := len(h.suspended) > 0 || (len(h.waiting) > 0 && h.begun < t.slots)
	if canRun && !h.queued {
		h.queued = true
		t.queue.Push(&h.flow, 0, h)
	}
}

// nextLocked gives a free slot to the holder that is due first. It returns nil if there
// is no slot or no work.
func (t *Turns) nextLocked() (next *Turn) {
	if t.running == t.slots || t.queue.Len() == 0 {
		return nil
	}
	h := t.queue.Pop()
	h.queued = false
	if len(h.suspended) > 0 {
		next = shift(&h.suspended)
		t.suspended--
	} else {
		next = shift(&h.waiting)
		h.begun++
	}
	t.running++
	t.enqueueLocked(h)
	return next
}

func shift(list *[]*Turn) *Turn {
	first := (*list)[0]
	(*list)[0] = nil
	*list = (*list)[1:]
	return first
}

// start lets work that has got a slot run. It does nothing with nil.
func (turn *Turn) start() {
	switch {
	case turn == nil:
	case turn.work != nil:
		go turn.run()
	default:
		turn.wake <- struct{}{}
	}
}

// run executes work that was submitted with Turns.Go. If its execution slot then passes
// to other work from Turns.Go that has not begun, it runs that on the same goroutine,
// because a new goroutine would have to grow its stack again.
func (turn *Turn) run() {
	for turn != nil && turn.work != nil {
		work := turn.work
		turn.work, turn.began = nil, time.Now()
		work(turn)
		turn = turn.turns.finish(turn)
		runtime.Gosched()
	}
	turn.start()
}

func (turn *Turn) await() {
	<-turn.wake
	runtime.Gosched() // or other goroutines wait for the end of the scheduler's time slice
	turn.began = time.Now()
}
