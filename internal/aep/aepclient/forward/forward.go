package forward

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/follow"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Options say what to forward and where. Immutable while Run runs.
type Options struct {
	// Follow selects the events. It needs NotBefore, and no From.
	Follow follow.Options
	// StateDir has each webhook's state. It is used if Follow.State is empty.
	StateDir string
	// HasSince says that the user has chosen Follow.NotBefore.
	HasSince bool
	Webhook  *Webhook
	// Interval is the shortest time between two requests.
	Interval time.Duration
	// RetryFor is how long one event is retried before it is set aside.
	RetryFor time.Duration
	// OpenFor is how long a question must stay open before it is sent.
	OpenFor time.Duration
	// SkipHandovers leaves out a kept question's mere handover, unless its earlier round still waits.
	SkipHandovers bool
	// KeepGoing sets an event aside where a refusal would otherwise end Run.
	KeepGoing bool
	// Log receives status lines that are safe for a terminal.
	Log func(line string)

	origin origin // set by openState, for a state in StateDir
}

// Run forwards events until ctx ends or, with Follow.Once, the replay ends. With
// Follow.Once it fails if any event was set aside.
func Run(ctx context.Context, o Options) error {
	unlock, err := o.openState()
	if err != nil {
		return err
	}
	defer unlock()
	defer o.Webhook.transport.CloseIdleConnections()
	o.Log(fmt.Sprintf("forwarding from %s in %s format; state file %s", o.Follow.Relay, o.Webhook.Format, o.Follow.State))
	o.Follow.All, o.Follow.SaveEach = true, true
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := &sender{Options: o, ctx: ctx, now: time.Now, pause: client.Pause}
	s.announced.path = o.Follow.State + announcedSuffix
	if err := s.announced.load(); err != nil {
		o.Log(fmt.Sprintf("a question may be announced twice: %v", err))
	}
	s.waiting.path = o.Follow.State + waitingSuffix
	if err := s.waiting.load(); err != nil {
		return err
	}
	// The first of the two to fail ends the other.
	finish := func(err error) error {
		defer cancel()
		if errors.Is(err, ctx.Err()) {
			return nil
		}
		return err
	}
	settled := make(chan error, 1)
	go func() { settled <- finish(s.keepSettling()) }()
	err = follow.Follow(ctx, o.Follow, s)
	if err == nil && ctx.Err() == nil {
		err = s.settleDue()
	}
	err = finish(err)
	if err := cmp.Or(<-settled, err); err != nil {
		return err
	}
	if o.Follow.Once && s.incomplete {
		return fmt.Errorf("some events were not delivered: see %s", o.Follow.State+undeliveredSuffix)
	}
	return nil
}

// sender is the follow.Sink of one Run.
type sender struct {
	Options
	ctx   context.Context
	now   func() time.Time
	pause func(context.Context, time.Duration) error

	mu sync.Mutex // held while an event is settled, and for a line of the log
	// Guarded by mu.
	next       time.Time // earliest start of the next request
	incomplete bool      // an event was set aside
	announced  announced
	waiting    waiting
}

// Event implements follow.Sink.
func (s *sender) Event(text []byte) error { return s.EventOfFleet(text, "") }

// EventOfFleet implements follow.FleetSink. The follower moves past the event once this returns
// nil. By then the webhook must have it, or a file that outlasts a restart (FORWARD-1).
func (s *sender) EventOfFleet(text []byte, fleet string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, _ := render.ParseWithFleet(text, s.Follow.ShowFleet)
	e.HiddenFleet = fleet
	isHandover := e.Type == QuestionType && e.Kept.Reason == aep.ReasonReplaced
	if isHandover && s.SkipHandovers && s.waiting.find(&e, e.Cause) == nil {
		s.Log("skipped " + nameOf(&e) + ": it only hands a question over")
		return nil
	}
	if s.OpenFor > 0 && e.Type == QuestionType && e.Session != "" {
		return s.postponeLocked(&e, text)
	}
	return s.sendLocked(&e, text)
}

func nameOf(e *render.Event) string {
	name := client.Clean(fmt.Sprintf("%s %q", e.Type, e.ID))
	if e.Fleet != "" {
		name += " of fleet " + client.Clean(e.Fleet)
	}
	return name
}

// sendLocked returns nil once the event is delivered, set aside or skipped as a repeat.
func (s *sender) sendLocked(e *render.Event, text []byte) error {
	name := nameOf(e)
	// A program gets every selected event; a person is not asked twice (R1552).
	if s.Webhook.Format != "json" && s.announced.repeats(e) {
		s.Log("skipped " + name + ": it repeats a question that was sent")
		return nil
	}
	r, err := s.deliver(e, bytes.Clone(text)) // a transport may read a body after it has answered
	switch {
	case err != nil:
		return err
	case r.outcome == accepted:
		s.Log("sent " + name)
		if r.doubtful {
			s.Log("warning: " + r.reason + `; that counts as delivered, unless the body has "ok":false or "success":false`)
		}
		if err := s.announced.add(e); err != nil {
			s.Log(fmt.Sprintf("after a restart, %s may be announced twice: %v", name, err))
		}
		return nil
	case r.outcome == badWebhook && !s.KeepGoing:
		return fmt.Errorf("%s: check its URL and token; the next run retries %s, and --keep-going sets it aside", r.reason, name)
	}
	return s.setAsideLocked(name, text, r.reason)
}

func (s *sender) setAsideLocked(name string, text []byte, reason string) error {
	path := s.Follow.State + undeliveredSuffix
	if err := appendUndelivered(path, text); err != nil {
		return fmt.Errorf("%s, and %s cannot be set aside: %w", reason, name, err)
	}
	s.incomplete = true
	s.Log(fmt.Sprintf("could not deliver %s: %s; saved in %s", name, reason, path))
	return nil
}

// deliver returns the result of the last attempt, or the context's error.
func (s *sender) deliver(e *render.Event, text []byte) (result, error) {
	backoff := client.Backoff{First: time.Second, Longest: time.Minute}
	timeouts := 0
	for start, logged := s.now(), ""; ; {
		if err := s.pause(s.ctx, max(s.next.Sub(s.now()), 0)); err != nil {
			return result{}, err
		}
		s.next = s.now().Add(s.Interval)
		r := s.Webhook.post(s.ctx, e, text, timeouts)
		if r.outcome != temporary {
			return r, nil
		}
		if r.timedOut {
			timeouts++
		}
		s.next = s.now().Add(max(s.Interval, backoff.Next(r.retryAfter)))
		switch {
		case s.ctx.Err() != nil:
			return r, s.ctx.Err()
		case s.now().Sub(start) >= s.RetryFor:
			r.reason += "; retried for " + units.FormatDuration(s.RetryFor) + " (--retry-for)"
			return r, nil
		case r.reason != logged:
			logged = r.reason
			s.Log(r.reason + "; trying again")
		}
	}
}

// Notice implements follow.Sink.
func (s *sender) Notice(n follow.Notice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Log(n.String())
}

// Flush implements follow.Sink. Event buffers nothing.
func (*sender) Flush() error { return nil }
