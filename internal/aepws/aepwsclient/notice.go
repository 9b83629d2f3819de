package aepwsclient

import (
	"strconv"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Event is one event as the relay delivered it.
type Event struct {
	// Text is the whole message, Envelope what a Scanner has read of it. Both
	// are borrowed until return.
	Text     []byte
	Envelope *aepws.Envelope
	// Delivery is zero for a dead letter, which has none (B58).
	Delivery Delivery
}

// Sink receives the output of Follow, on one goroutine. An error from Event or
// Flush ends Follow with that error.
type Sink interface {
	// Event takes one event, borrowed until return.
	Event(e *Event) error
	// Notice receives a status message, in order with the events.
	Notice(n Notice)
	// Flush is called when no input is pending, and before events are acknowledged
	// and the cursor is saved.
	Flush() error
}

// Kind says what a Notice is about.
type Kind = client.NoticeKind

// The kinds of notices.
const (
	Unreachable = client.Unreachable
	Lost        = client.Lost
	// Connected: an outage has ended. Text may say where the stream resumes.
	Connected Kind = iota + 1
	// Again: Count lines without an acknowledgement are sent again (B56).
	Again
	// Unsure: Count lines of mode best_effort were sent over a connection that
	// was lost.
	Unsure
	// Gap: events after the cursor are missing; Text says why (B51).
	Gap
	// Replayed: a replay of Count events is over, what follows is live (B52).
	Replayed
	// Dropped: the relay dropped Count events (B60).
	Dropped
	// Redelivered: the relay sends an event again (B58).
	Redelivered
	// NotRising: a duplicate event was dropped.
	NotRising
	// Expired: the subscription expired and is being renewed (B54, B60).
	Expired
	// Told: any other message from the relay.
	Told
	// Malformed: a message cannot be read, and was left out.
	Malformed
	// Unsaved: the cursor file cannot be written at the moment.
	Unsaved
)

// Notice is a status message for the user. Text is safe for a terminal.
type Notice struct {
	Kind  Kind
	Text  string
	Count int64
}

// String returns the message. Its wording is stable.
func (n Notice) String() string {
	switch n.Kind {
	case Unreachable, Lost:
		return client.OutageText(n.Kind, n.Text)
	case Connected:
		if n.Text == "" {
			return "connected"
		}
		return "connected, " + n.Text
	case Again:
		return units.Count(n.Count, "line") + " not acknowledged, sent again"
	case Unsure:
		return units.Count(n.Count, "line") + " of mode best_effort may not have arrived"
	case Gap:
		return "events after the cursor are missing: " + n.Text
	case Replayed:
		return units.Count(n.Count, "event") + " replayed, live from here"
	case Dropped:
		return "the relay dropped " + units.Count(n.Count, "event") + " because this client reads too slowly"
	case Redelivered:
		return "redelivered: " + n.Text
	case NotRising:
		return "skipped a duplicate event: " + n.Text
	case Expired:
		return "the subscription has expired: " + n.Text + "; subscribing again"
	case Told:
		return "the relay says " + n.Text
	case Malformed:
		return "skipped an unreadable message: " + n.Text
	case Unsaved:
		return "the cursor cannot be saved: " + n.Text
	}
	return "notice " + strconv.Itoa(int(n.Kind))
}

// Stats counts what Follow did.
type Stats struct {
	Events      int64 // delivered to the sink
	Malformed   int64 // messages that could not be read
	NotRising   int64 // duplicates dropped
	Redelivered int64 // event.redelivered of the relay
	Dropped     int64 // events that the relay says it left out (B60)
	Gaps        int64 // replays that were not complete
	Connected   int64 // sessions that were opened
}
