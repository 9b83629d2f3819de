package aepwsclient

import (
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/client"
)

// take reads one message and acts on it.
func (f *follower) take(m message) error {
	if f.cut != "" { // another message followed, so it was malformed, not truncated
		f.malformed(f.cut)
		f.cut = ""
	}
	if m.faulty != "" {
		f.malformed(m.faulty)
		return nil
	}
	e := &f.s.env
	if err := f.s.scanner.Scan(m.text, e); err != nil {
		// The library returns a message truncated by a disconnect as if it were
		// whole. It counts as malformed only if another one follows.
		f.cut = client.Clean(err.Error())
		return nil
	}
	switch {
	case e.Kind == aepws.KindDomain:
		return f.domain(m.text, e)
	case e.Kind == aepws.KindEventDeadLettered:
		return f.deliver(&Event{Text: m.text, Envelope: e})
	}
	return f.control(e)
}

func (f *follower) domain(text []byte, e *aepws.Envelope) error {
	if len(e.Faults) > 0 {
		f.malformed(e.Faults[0].Text)
		return nil
	}
	d, err := deliveryOf(text, e)
	if err != nil {
		f.malformed(client.Clean(err.Error()))
		return nil
	}
	if d.Dropped > 0 {
		f.stats.Dropped += d.Dropped
		f.drops++
		if client.ShouldReport(f.drops) {
			f.sink.Notice(Notice{Kind: Dropped, Count: d.Dropped})
		}
	}
	if d.Mode > aepws.BestEffort {
		f.acks = append(f.acks, acknowledgement{EventID: string(e.ID), Cursor: d.Cursor, SubscriptionID: d.SubscriptionID})
	}
	if d.Sequence <= f.last {
		f.stats.NotRising++
		if d.Attempt < 2 && client.ShouldReport(f.stats.NotRising) {
			f.sink.Notice(Notice{Kind: NotRising, Text: client.Clean(fmt.Sprintf("%s, which came after number %d", d.Cursor, f.last))})
		}
		return nil
	}
	// Advance first: the sink has the event even if delivering it ends the run.
	f.last = d.Sequence
	f.cursor = d.Cursor
	f.expiries = 0
	f.link.Reset()
	return f.deliver(&Event{Text: text, Envelope: e, Delivery: d})
}

func (f *follower) deliver(e *Event) error {
	if err := f.sink.Event(e); err != nil {
		return client.SinkError{Err: err}
	}
	f.stats.Events++
	if f.stats.Events == f.o.Count {
		return client.ErrDone
	}
	return nil
}

func (f *follower) control(e *aepws.Envelope) error {
	a := answerOf(e)
	if err := ending(e.Kind, &a); err != nil {
		return err
	}
	mine := f.asked != "" && string(e.CausationID) == f.asked
	switch e.Kind {
	case aepws.KindSubscriptionCreated:
		if mine {
			f.asked = ""
			f.created(&a)
		}
	case aepws.KindSubscriptionRejected:
		return refused(&a)
	case aepws.KindEventRejected:
		if mine {
			return refused(&a)
		}
		f.sink.Notice(Notice{Kind: Told, Text: a.Error.words()})
	case aepws.KindSubscriptionExpired:
		return f.expired(&a)
	case aepws.KindSubscriptionCancelled:
		return errors.New("the relay has cancelled the subscription")
	case aepws.KindEventReplayed:
		f.sink.Notice(Notice{Kind: Replayed, Count: a.Replayed})
	case aepws.KindEventRedelivered:
		f.stats.Redelivered++
		if client.ShouldReport(f.stats.Redelivered) {
			f.sink.Notice(Notice{Kind: Redelivered, Text: client.Clean(fmt.Sprintf("%s, attempt %d", a.Original, a.Attempt))})
		}
	case aepws.KindUnknownControl:
		f.sink.Notice(Notice{Kind: Told, Text: client.Clean(string(e.Type))})
	}
	return nil
}

// refused returns the error of a subscription that is rejected.
func refused(a *answer) error {
	if a.Error.Retryable {
		return errors.New("the relay says " + a.Error.words())
	}
	return &client.Refusal{Name: client.Clean(client.Join(a.Error.Code, a.Error.Details.Reason)), Text: client.Clean(a.Error.Message)}
}

// created handles the relay's verdict on the cursor (B51). An unknown cursor
// may mean a new log whose numbers restart.
func (f *follower) created(a *answer) {
	if a.Replay.Status != "gap" {
		return
	}
	f.stats.Gaps++
	text := a.Replay.Reason
	if a.Replay.OldestCursor != "" {
		text = client.Join(text, "the oldest held is "+a.Replay.OldestCursor)
	}
	if text == "" {
		text = "the relay no longer holds them"
	}
	f.sink.Notice(Notice{Kind: Gap, Text: client.Clean(text)})
	switch a.Replay.Reason {
	case aepws.ReasonCursorUnknown, aepws.ReasonCursorInFuture:
		f.last = 0
	}
}

// expired renews an expired subscription. It resumes from the relay's last
// cursor if that is ahead, since nothing in between matched.
func (f *follower) expired(a *answer) error {
	text := a.Error.words()
	if text == "" {
		text = "it reached its expiry time"
	}
	f.expiries++
	if f.expiries > maxExpiries {
		return errors.New("the subscription keeps expiring: " + text)
	}
	f.sink.Notice(Notice{Kind: Expired, Text: text})
	if last := a.Error.Details.LastCursor; numberOf(last) > f.last {
		f.cursor, f.last = last, numberOf(last)
	}
	return f.subscribe()
}

func (f *follower) malformed(text string) {
	f.stats.Malformed++
	if client.ShouldReport(f.stats.Malformed) {
		f.sink.Notice(Notice{Kind: Malformed, Text: text})
	}
}
