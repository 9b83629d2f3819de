package client

import (
	"cmp"
	"context"
	"time"
)

// minEventBytes is charged for a shorter event, for its bookkeeping.
const minEventBytes = 256

// queue holds the events that no pong has confirmed (R2754).
type queue struct {
	events   []pending
	bytes    int
	settled  int64         // how many events have left
	awaited  int64         // a call waits until so many have left
	changed  chan struct{} // closed and replaced when events leave, or final is set
	refusal  *Error        // the first since the last flush
	refusals int
	outage   error // why the last attempt failed; nil after a pong
	final    error // why there will be no other attempt
}

type pending struct {
	text     []byte
	id, typ  string
	question *question // nil for other events
}

func cost(size int) int { return max(size, minEventBytes) }

// Send queues a finished event, such as one from an AEP SDK's emitter. A []byte, a
// json.RawMessage or a string is JSON text, an [Event] stands for its Raw, and
// anything else is marshalled. It waits like [Session.Emit].
func (c *Client) Send(ctx context.Context, event any) error {
	switch e := event.(type) {
	case Event:
		event = e.Raw
	case *Event:
		event = cmp.Or(e, &Event{}).Raw
	}
	text, err := marshal(event)
	if err != nil {
		return err
	}
	e := eventOf(text)
	if err := checkEventType(e.Type); err != nil {
		return err
	}
	if e.ID == "" {
		return usage("the %s needs a string as its id", e.Type)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.roomLocked(ctx, len(text)); err != nil {
		return err
	}
	if e.Session != "" && e.Type != "attention.routed" { // which makes no claim (R143)
		s := c.knownSessionLocked(e.Session)
		if s.foreign {
			s.epoch, s.seq = e.Epoch, e.Seq
		}
		s.noteLocked(e.Type)
	}
	c.pushLocked(pending{text: text, id: e.ID, typ: e.Type})
	return nil
}

// Flush waits until the relay has confirmed all events queued so far. It fails with
// [KindRefused] if the relay has refused any since the last Flush. It fails with
// [KindUnreachable] after [Options.Timeout] without a confirmation; the events then
// stay queued, and a later Flush can succeed.
func (c *Client) Flush(ctx context.Context) error {
	if c.life.Err() != nil {
		return errClosed
	}
	return c.flush(ctx)
}

func (c *Client) flush(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	end := c.settled + int64(len(c.events))
	for c.settled < end || c.final != nil {
		if err := c.progressLocked(ctx, KindUnreachable); err != nil {
			return err
		}
	}
	first, others := c.refusal, c.refusals-1
	c.refusal, c.refusals = nil, 0
	switch {
	case first == nil:
		return nil
	case others == 0:
		return first
	}
	return failure(KindRefused, first.Reason, "%s (and %d more)", first.message, others)
}

// roomLocked waits until the queue has room for a caller's event.
func (c *Client) roomLocked(ctx context.Context, size int) error {
	if limit := min(maxEventBytes, c.options.MaxPending); size > limit {
		return usage("the event has %d bytes, and the limit is %d", size, limit)
	}
	for {
		switch {
		case c.life.Err() != nil:
			return errClosed
		case c.final != nil:
			return c.final
		case c.bytes == 0, c.bytes+cost(size) <= c.options.MaxPending:
			return nil
		}
		if err := c.progressLocked(ctx, KindFull); err != nil {
			return err
		}
	}
}

// progressLocked releases the mutex until an event has left the queue. If none
// does within the timeout, its error has the given kind.
func (c *Client) progressLocked(ctx context.Context, kind string) error {
	if c.final == nil {
		c.awaitLocked()
		changed, before := c.changed, c.settled
		c.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		case <-time.After(c.options.Timeout):
		}
		c.mu.Lock()
		if c.settled > before {
			return nil
		}
	}
	const unconfirmed = "%d events are not confirmed: "
	if final, ok := c.final.(*Error); ok {
		if len(c.events) == 0 {
			return final
		}
		return failure(final.Kind, final.Reason, unconfirmed+"%s", len(c.events), final.message)
	}
	if ctx.Err() != nil {
		return failure(KindCancelled, "", unconfirmed+"%w", len(c.events), ctx.Err())
	}
	return failure(kind, "", unconfirmed+"no progress for %v with the relay at %s: %v",
		len(c.events), c.options.Timeout, c.relay.URL, cmp.Or(c.outage, errSilent))
}

// awaitLocked asks the link to have the queued events confirmed without delay.
func (c *Client) awaitLocked() {
	c.awaited = c.settled + int64(len(c.events))
	c.wakeLink()
}

func (c *Client) pushLocked(p pending) {
	c.events = append(c.events, p)
	c.bytes += cost(len(p.text))
	if c.stopLink == nil {
		c.startLocked()
	}
	c.wakeLink()
}

// settleLocked removes the oldest events.
func (c *Client) settleLocked(count int) {
	if count == 0 {
		return
	}
	for _, p := range c.events[:count] {
		c.bytes -= cost(len(p.text))
		if p.question != nil {
			close(p.question.confirmed)
		}
	}
	clear(c.events[:count])
	c.events = c.events[count:]
	c.settled += int64(count)
	c.broadcastLocked()
}

// fail ends all waiting and later calls that publish.
func (c *Client) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.final = cmp.Or(c.final, err)
	for len(c.questions) > 0 {
		c.questions[0].endLocked(Answer{}, err)
	}
	c.broadcastLocked()
}

func (c *Client) broadcastLocked() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Client) wakeLink() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}
