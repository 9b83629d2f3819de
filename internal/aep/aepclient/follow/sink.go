package follow

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/sluice-relay/sluice/internal/client"
)

// Sink receives the output of Follow, on one goroutine. An error from Event or
// Flush ends Follow with that error.
type Sink interface {
	// Event takes the JSON text of one event. It is borrowed until return.
	Event(text []byte) error
	// Notice receives a status message, in order with the events.
	Notice(n Notice)
	// Flush is called when no input is pending, and before the state is saved.
	Flush() error
}

// FleetSink is a Sink that tells events apart itself.
type FleetSink interface {
	Sink
	// EventOfFleet is called in place of Event. fleet is "" unless the relay has named it,
	// which it is asked to do even without Options.ShowFleet.
	EventOfFleet(text []byte, fleet string) error
}

// Kind says what a Notice is about.
type Kind = client.NoticeKind

// The kinds of notices.
const (
	Unreachable = client.Unreachable
	Lost        = client.Lost
	// Connected: an outage has ended.
	Connected Kind = iota + 1
	// Restarted: the boot ID changed, so the relay has lost its buffers (R55).
	// Text is set if the old ID came from a state file, which may belong to
	// another relay.
	Restarted
	// Gap: events may be missing here, for the reason in Text (R832). If Session is
	// set instead, its events before Epoch, Seq are gone (R166, R170, R423).
	Gap
	// Shed: the relay has left out Count events of severity debug or info,
	// since the reader was too slow (R420, R424a). Only a relay without cursors
	// does that.
	Shed
	// Closing: the relay announces the end of the connection. Text has its
	// reason.
	Closing
	// Forgotten: there are too many sessions, so the least recently active lose
	// their positions.
	Forgotten
	// Incomplete: the relay has no cursors, so sessions that began while there was
	// no connection may be missing.
	Incomplete
	// Malformed: the relay sent something that is not an event.
	Malformed
	// Unsaved: the state file cannot be written at the moment. Text has the
	// reason.
	Unsaved
	// Unknown: the relay does not know Session. If it had events from Epoch, Seq
	// on, they are gone. It comes once for a position.
	Unknown
	// Old: events are skipped because of Options.NotBefore. Text has that time.
	Old
)

// Notice is a status message for the user. Text and String are safe for a
// terminal.
type Notice struct {
	Kind       Kind
	Text       string
	Session    string // of a Gap or Unknown, as the relay spells it
	Epoch, Seq int64  // of a Gap or Unknown
	Count      int64  // of a Shed
}

// gapTexts words the reasons that the relay gives for a gap (R832).
var gapTexts = map[string]string{
	"trimmed":    "events may be missing here, because the relay no longer holds them",
	"damaged":    "events may be missing here, because the relay's history is damaged",
	"restored":   "events may be missing here, because the relay's history was restored or replaced",
	"unreadable": "the relay cannot read the cursor: going on with new events",
}

// String returns the message. Its wording is stable.
func (n Notice) String() string {
	switch n.Kind {
	case Unreachable, Lost:
		return client.OutageText(n.Kind, n.Text)
	case Connected:
		return "connected"
	case Restarted:
		return cmp.Or(n.Text, "the relay was restarted") + ": any events not yet received from it are lost"
	case Gap:
		if n.Session == "" {
			return "gap: " + cmp.Or(gapTexts[n.Text], "events may be missing here: "+n.Text)
		}
		return fmt.Sprintf("gap in session %s: events before %d:%d are gone", strconv.Quote(n.Session), n.Epoch, n.Seq)
	case Unknown:
		return fmt.Sprintf("the relay does not know session %q: any events from %d:%d on are gone", n.Session, n.Epoch, n.Seq)
	case Shed:
		return fmt.Sprintf("the relay left out %d events of severity debug or info: reading is too slow", n.Count)
	case Old:
		return "skipping events whose time is before " + n.Text
	case Closing:
		return "the relay is closing the connection: " + n.Text
	case Forgotten:
		return fmt.Sprintf("more than %d sessions (fixed limit): forgetting the oldest positions, so events may be repeated or missed"+
			" after a reconnect", maxSessions)
	case Incomplete:
		return "the relay has no cursors: sessions that began or woke up while there was no connection may be missing"
	case Malformed:
		return "the relay sent something that is not an event: " + n.Text
	case Unsaved:
		return "the state cannot be saved: " + n.Text
	}
	return "notice " + strconv.Itoa(int(n.Kind))
}
