package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// CloseLag is how long a relay or proxy gets to notice a closed connection. Another loop may read
	// the next request.
	CloseLag = 200 * time.Millisecond
	// MaxCrowdedWait is the longest Retry-After that a limit on connections would name.
	MaxCrowdedWait = 5 * time.Second
	// firstProbe is how long the first step in the queue waits before it tries anyway. The time
	// doubles with each refusal of that step, up to lastProbe.
	firstProbe = time.Second
	lastProbe  = time.Minute
	// maxRepeats is more than the steps that any caller starts at once.
	maxRepeats = 50
)

// Turns lets steps run side by side, and falls back to fewer, down to one, where a relay or its
// proxy limits connections (R4460).
//
// Nobody tells a client that limit, and nginx's refusal looks like that of a relay that is down. So
// Turns finds out by trying. A refused step joins a queue, and each step that ends gives its place
// to the first in the queue. A refused step gives none, so the number of running steps falls
// to what the limit allows. A step that is refused when it runs alone is repeated once if an
// earlier connection may still count. Otherwise it has met something else, and fails. While there
// is no refusal, nothing waits.
//
// The zero value is ready. Any goroutine may use it.
type Turns struct {
	mu sync.Mutex
	// Guarded by mu.
	queue     []*turn // one for each waiting call of Run
	running   int
	repeating int       // of the running steps, those that were refused before and may be again
	overlaps  int       // how many steps have begun while another ran
	suspect   bool      // since a step was last refused alone, steps have overlapped or one with Lingers has ended
	resized   time.Time // when a step was last refused, or one more was let run
}

// turn is the state of one call of Run.
type turn struct {
	// Immutable after construction.
	ctx   context.Context
	start chan struct{} // receives when the step counts as running

	// Guarded by Turns.mu. Only Run's goroutine changes refusals.
	refusals    int
	isRepeating bool // it counts in Turns.repeating
	overlaps    int  // Turns.overlaps before it began
}

// Step is a piece of work that uses one connection at a time.
type Step struct {
	// Do does the work. It must not run another step of the same Turns. If it holds its
	// connection for long, it calls admitted once it has that, so that the next steps need not wait.
	Do func(admitted func()) error
	// Crowded reports whether an error of Do may be due to a limit on connections, and returns the
	// least time to wait. Do must then be safe to repeat.
	Crowded func(error) (wait time.Duration, ok bool)
	// GiveWay closes the connections that the caller can do without. It is called when the step
	// has joined the queue.
	GiveWay func()
	// CloseIdle, unless nil, is called before a repeat: the steps that have ended meanwhile have
	// left idle connections.
	CloseIdle func()
	// Lingers says that the step's connection may still count after the step has ended. The next
	// step is then repeated if it is refused, although the two did not overlap.
	Lingers bool
}

// Run runs a step, and repeats it while the caller's other connections may be why it is refused.
// It returns the last error of the step, or the cause of the end of ctx.
func (t *Turns) Run(ctx context.Context, s Step) error {
	me := &turn{ctx: ctx, start: make(chan struct{}, 1)}
	t.arrive(me)
	var notBefore time.Time
	for {
		if err := t.await(me); err != nil {
			return err
		}
		if me.refusals > 0 {
			if s.CloseIdle != nil {
				s.CloseIdle()
			}
			_ = Pause(ctx, max(time.Until(notBefore), t.lag(me))) // if ctx has ended, the step says so
		}
		err := s.Do(func() { t.admit(me) })
		wait, crowded := s.Crowded(err)
		if !t.leave(me, crowded, s.Lingers) {
			return err
		}
		notBefore = time.Now().Add(wait)
		s.GiveWay()
	}
}

// arrive starts a new step, unless that could take the room of one that was refused.
func (t *Turns) arrive(me *turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queue = append(t.queue, me)
	if len(t.queue) == 1 && t.repeating == 0 {
		t.startFirstLocked()
	}
}

func (t *Turns) startFirstLocked() {
	if len(t.queue) == 0 {
		return
	}
	first := t.queue[0]
	t.queue = slices.Delete(t.queue, 0, 1)
	first.overlaps = t.overlaps
	if t.running > 0 {
		t.overlaps++
		t.suspect = true
	}
	t.running++
	if first.refusals > 0 {
		first.isRepeating = true
		t.repeating++
	}
	first.start <- struct{}{}
}

// await waits for the step's turn. The running steps may last long, and the refusal may have had
// another cause that has passed. So the first in the queue also tries now and then.
func (t *Turns) await(me *turn) error {
	patience := min(firstProbe<<min(max(me.refusals-1, 0), 8), lastProbe)
	probe := time.NewTicker(patience)
	defer probe.Stop()
	for {
		select {
		case <-me.start:
			return nil
		case <-probe.C:
			t.probe(me)
		case <-me.ctx.Done():
			if t.withdraw(me) {
				return context.Cause(me.ctx)
			}
			return nil // it has just been started
		}
	}
}

func (t *Turns) probe(me *turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.queue) > 0 && t.queue[0] == me && t.repeating == 0 {
		t.startFirstLocked()
	}
}

// withdraw removes a step from the queue, and reports whether it was there.
func (t *Turns) withdraw(me *turn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(t.queue, me)
	if i >= 0 {
		t.queue = slices.Delete(t.queue, i, i+1)
	}
	return i >= 0
}

// lag returns the least pause before a repeat. Once a step has been refused alone, the others get
// none, so that they fail promptly.
func (t *Turns) lag(me *turn) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.suspectLocked(me) {
		return CloseLag
	}
	return 0
}

// suspectLocked reports whether the caller may have other connections, be they idle, just closed
// or opened ahead.
func (t *Turns) suspectLocked(me *turn) bool { return t.suspect || releaseOf(me.ctx) != nil }

// admit lets the next step try, because a running one has its connection (R4437).
func (t *Turns) admit(me *turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endRepeatLocked(me)
	if t.repeating > 0 {
		return
	}
	t.startFirstLocked()
	if time.Since(t.resized) > firstProbe {
		t.startFirstLocked() // the refusals seem to have passed, so the queue should drain
	}
}

func (t *Turns) endRepeatLocked(me *turn) {
	if me.isRepeating {
		me.isRepeating = false
		t.repeating--
	}
}

// leave ends an attempt, and reports whether the step is queued for another.
func (t *Turns) leave(me *turn, crowded, lingers bool) (again bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running--
	t.endRepeatLocked(me)
	alone := t.overlaps == me.overlaps
	switch {
	case !crowded:
		t.suspect = t.suspect || lingers
	case me.refusals == maxRepeats:
	case !alone, me.refusals == 0 && t.suspectLocked(me):
		again = true
	default:
		t.suspect = false
	}
	if again {
		me.refusals++
		t.resized = time.Now()
		t.queue = slices.Insert(t.queue, 0, me)
	} else {
		for _, waiting := range t.queue {
			ReportProgress(waiting.ctx, 0) // waiting for a turn is not the relay's silence
		}
	}
	if !again || t.running == 0 {
		t.startFirstLocked()
	}
	if !crowded && len(t.queue) > 0 && t.repeating == 0 && time.Since(t.resized) > firstProbe {
		t.resized = time.Now()
		t.startFirstLocked() // the limit may have risen, or there may have been none
	}
	return again
}

// Keys of a context's *Turns and its func().
type (
	turnsKey   struct{}
	releaseKey struct{}
)

// WithTurns returns a context in which the steps of [Relay.InTurn] share one [Turns]. That is the
// one of ctx, if it has any.
func WithTurns(ctx context.Context) context.Context {
	if ctx.Value(turnsKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, turnsKey{}, new(Turns))
}

// WithRelease is [WithTurns] for a caller that opens connections ahead of their use. When a step of
// the context is refused, release must close them. Any goroutine may call it, more than once. The
// functions of ctx are called too.
func WithRelease(ctx context.Context, release func()) context.Context {
	outer := releaseOf(ctx)
	return context.WithValue(WithTurns(ctx), releaseKey{}, func() {
		release()
		if outer != nil {
			outer()
		}
	})
}

func releaseOf(ctx context.Context) func() {
	release, _ := ctx.Value(releaseKey{}).(func())
	return release
}

// InTurn calls do as a step of the [Turns] of ctx, or just once if ctx has none. It may repeat do
// after a *Busy with 429 or 503.
func (r *Relay) InTurn(ctx context.Context, do func() error) error {
	return r.InLongTurn(ctx, func(func()) error { return do() })
}

// InLongTurn is [Relay.InTurn] for a step that holds its connection; see [Step].
func (r *Relay) InLongTurn(ctx context.Context, do func(admitted func()) error) error {
	turns, ok := ctx.Value(turnsKey{}).(*Turns)
	if !ok {
		return do(func() {})
	}
	return turns.Run(ctx, Step{
		Do: do,
		Crowded: func(err error) (time.Duration, bool) {
			// A person waits, and the room is made here. So Retry-After is no reason to wait longer.
			busy, ok := errors.AsType[*Busy](err)
			return 0, ok && MayBeCrowded(busy.Status) && busy.After <= MaxCrowdedWait
		},
		GiveWay: func() {
			if release := releaseOf(ctx); release != nil {
				release()
			}
		},
		CloseIdle: r.HTTP.CloseIdleConnections,
		Lingers:   true,
	})
}

// MayBeCrowded reports whether a status is one with which a limit on connections refuses. The relay
// answers 429, and nginx 503 unless it is told otherwise.
func MayBeCrowded(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
}
