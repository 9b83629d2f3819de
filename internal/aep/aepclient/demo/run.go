package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
	"github.com/sluice-relay/sluice/internal/client"
)

// Queue capacities (DEMO-1).
const (
	queueCount   = 64
	commandCount = 64
)

const (
	// maxLag is how late events may be before the clock skips forward, so that
	// they continue at their normal pace instead of in a burst.
	maxLag = 500 * time.Millisecond

	// endTimeout is how long the last events may take (DEMO-3).
	endTimeout = 5 * time.Second

	statusInterval = 5 * time.Second
)

// ErrNothing means that the relay accepted no event.
var ErrNothing = errors.New("the relay accepted no event")

// Options configures Run.
type Options struct {
	Relay *client.Relay
	Fleet fleet.Config // without Start and Control, which Run sets
	// Duration is how long to play; 0 plays until the context ends.
	Duration time.Duration
	// HTTP sends by POST over one connection. Commands then cannot reach the
	// agents (R145).
	HTTP bool
	// Status gets an introduction, then a status line every Interval (5 s by
	// default).
	Status   io.Writer
	Interval time.Duration

	last time.Duration // endTimeout unless a test sets it
}

// player is the state of one call of Run.
type player struct {
	// Immutable after construction.
	opts     Options
	out      []*publisher // one per agent, or one for all over HTTP
	commands chan fleetCommand
	fatal    chan error    // the first is kept
	ending   chan struct{} // closed when only the last events remain
	begun    time.Time

	// Owned by Run's goroutine; publishers may call fleet.Name.
	fleet   *fleet.Fleet
	skipped time.Duration
	late    *fleet.Event // not yet queued when playing ended

	// Atomic.
	counts counts
}

// counts is updated by the publishers.
type counts struct {
	reconnects atomic.Int64
	accepted   atomic.Int64 // confirmed by the relay
	refused    atomic.Int64
	lastError  atomic.Pointer[string] // not yet shown in a status line
	why        atomic.Pointer[string] // the last error, shown or not
}

// problem keeps the last thing that went wrong, for the status line.
func (c *counts) problem(err error) {
	text := client.Clean(plain(err))
	c.lastError.Store(&text)
	c.why.Store(&text)
}

// fleetCommand is a command on its way to an agent.
type fleetCommand struct {
	agent  int
	text   []byte
	sender string
}

// Run plays the fleet until ctx ends or the duration is over, then ends all
// sessions. The error is publish.ErrFinal (usually also a *client.Refusal),
// ErrNothing or fleet.ErrConfig.
func Run(ctx context.Context, o Options) error {
	if o.Interval <= 0 {
		o.Interval = statusInterval
	}
	if o.last <= 0 {
		o.last = endTimeout
	}
	o.Fleet.Start = time.Now()
	// Without a token the relay takes no commands (R390).
	o.Fleet.Control = !o.HTTP && o.Relay.Token != ""
	f, err := fleet.New(o.Fleet)
	if err != nil {
		return err
	}
	p := &player{
		opts: o, fleet: f, begun: o.Fleet.Start,
		commands: make(chan fleetCommand, commandCount), fatal: make(chan error, 1), ending: make(chan struct{}),
	}
	for i := range o.Fleet.Agents {
		if i == 0 || !o.HTTP {
			p.out = append(p.out, &publisher{player: p, agent: i, queue: make(chan fleet.Event, queueCount)})
		}
	}
	return p.run(ctx)
}

func (p *player) run(ctx context.Context) error {
	p.greet()
	// The publishers outlive ctx to send the closing events.
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	ended := make(chan struct{})
	var running sync.WaitGroup
	for _, s := range p.out {
		running.Go(func() { s.run(work) })
	}
	go func() {
		running.Wait()
		close(ended)
	}()
	err := p.play(ctx)
	close(p.ending)
	if err == nil {
		last := time.AfterFunc(p.opts.last, stop)
		defer last.Stop()
		err = p.finish(work)
	}
	if err != nil {
		stop()
	}
	for _, s := range p.out {
		close(s.queue)
	}
	for {
		select {
		case <-p.commands: // discarded: the sessions have ended
		case err = <-p.fatal:
		case <-ended:
			p.status(true)
			if err == nil {
				err = p.nothing()
			}
			return err
		}
	}
}

// refuse ends the run with a permanent error.
func (p *player) refuse(err error) {
	select {
	case p.fatal <- err:
	default:
	}
}

// nothing returns ErrNothing if there were events or errors but the relay
// accepted no event.
func (p *player) nothing() error {
	why := p.counts.why.Load()
	switch {
	case p.counts.accepted.Load() > 0, why == nil && p.fleet.Stats().Events == 0:
		return nil
	case why == nil:
		return fmt.Errorf("%w: %w", ErrNothing, errSilent)
	}
	return fmt.Errorf("%w: %s", ErrNothing, *why)
}

// elapsed is the fleet's time.
func (p *player) elapsed() time.Duration { return time.Since(p.begun) - p.skipped }

// play publishes until ctx ends, the duration is over or the relay refuses.
func (p *player) play(ctx context.Context) error {
	if p.opts.Duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.opts.Duration)
		defer cancel()
	}
	status := time.NewTicker(p.opts.Interval)
	defer status.Stop()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		due, ok := p.fleet.Due()
		now := timer.C
		if ok {
			timer.Reset(due - p.elapsed())
		} else {
			now = nil // all are paused
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-p.fatal:
			return err
		case <-status.C:
			p.status(false)
		case c := <-p.commands:
			p.fleet.Command(p.elapsed(), c.agent, c.text, c.sender)
		case <-now:
			if late := p.elapsed() - due; late > maxLag {
				p.skipped += late
				p.fleet.Skip(late)
			}
			if e, ok := p.fleet.Next(); ok {
				if err := p.deliver(ctx, e, status.C); err != nil || p.late != nil {
					return err
				}
			}
		}
	}
}

// deliver queues an event for its publisher. It blocks while the queue is full,
// which pauses the fleet. If ctx ends first, the event is kept for finish.
func (p *player) deliver(ctx context.Context, e fleet.Event, status <-chan time.Time) error {
	for {
		select {
		case p.out[e.Agent%len(p.out)].queue <- e:
			return nil
		case <-ctx.Done():
			p.late = &e
			return nil
		case err := <-p.fatal:
			return err
		case <-status:
			p.status(false)
		case c := <-p.commands:
			p.fleet.Command(p.elapsed(), c.agent, c.text, c.sender)
		}
	}
}

// finish queues the events that end all open sessions.
func (p *player) finish(ctx context.Context) error {
	if p.late != nil {
		if err := p.deliver(ctx, *p.late, nil); err != nil {
			return err
		}
	}
	p.fleet.Finish()
	for ctx.Err() == nil {
		e, ok := p.fleet.Next()
		if !ok {
			break
		}
		if err := p.deliver(ctx, e, nil); err != nil {
			return err
		}
	}
	return nil
}
