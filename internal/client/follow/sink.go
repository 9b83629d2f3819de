package follow

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/sluice-relay/sluice/internal/client"
)

// Sink takes what Follow has to tell. Its methods are called by one goroutine.
// An error of Event or Flush ends Follow with that error.
type Sink interface {
	// Event takes the JSON text of one event. It is borrowed until return.
	Event(text []byte) error
	// Notice takes what is no event, between the events in its place.
	Notice(n Notice)
	// Flush is called when nothing more is there at the moment, and before
	// positions are saved.
	Flush() error
}

// Kind says what a Notice is about.
type Kind = client.NoticeKind

// The kinds of notices.
const (
	Unreachable = client.Unreachable
	Lost        = client.Lost
	// Connected: there is a connection, after an Unreachable or Lost.
	Connected Kind = iota + 1
	// Restarted: the relay is another than before, or was started again, and
	// has forgotten what it held (R55). Text has other words for it if a state
	// file leaves open which.
	Restarted
	// Gap: events of Session before the position Epoch, Seq are gone (R166,
	// R170, R423).
	Gap
	// Shed: the relay has left out Count events of severity debug or info,
	// since the reader was too slow (R420, R424a). They are fetched.
	Shed
	// Closing: the relay announces the end of the connection. Text has its
	// reason.
	Closing
	// Forgotten: there are more sessions than positions are kept for; the
	// positions of those longest without an event are dropped.
	Forgotten
	// Incomplete: the relay holds too much to be searched for sessions that
	// began while there was no connection. Some may be missing.
	Incomplete
	// Malformed: the relay has sent something that is no event.
	Malformed
	// Unsaved: the state file cannot be written at the moment. Text has the
	// reason.
	Unsaved
	// Unknown: the relay does not know Session. If it had events from Epoch, Seq
	// on, they are gone. It comes once for a position.
	Unknown
	// Skipped: while fetching what the relay left out, Count events were taken for
	// history because of their time. Some may have been among those left out.
	Skipped
)

// Notice is one thing that a reader should know. Its texts are made fit for a
// terminal.
type Notice struct {
	Kind       Kind
	Text       string
	Session    string // of a Gap or Unknown, as the relay spells it
	Epoch, Seq int64  // of a Gap or Unknown
	Count      int64  // of a Shed or Skipped
}

// String returns the notice in words that do not change.
func (n Notice) String() string {
	switch n.Kind {
	case Unreachable, Lost:
		return client.OutageText(n.Kind, n.Text)
	case Connected:
		return "connected"
	case Restarted:
		return cmp.Or(n.Text, "the relay was restarted") + ": events that it had and that were not read before are lost"
	case Gap:
		return fmt.Sprintf("gap in session %s: events before %d:%d are gone", strconv.Quote(n.Session), n.Epoch, n.Seq)
	case Unknown:
		return fmt.Sprintf("the relay does not know session %q: any events from %d:%d on are gone", n.Session, n.Epoch, n.Seq)
	case Shed:
		return fmt.Sprintf("the relay left out %d events of severity debug or info: reading is too slow; fetching them", n.Count)
	case Skipped:
		return fmt.Sprintf("skipped %d older events that may include some of those missed; --since all prints them", n.Count)
	case Closing:
		return "the relay ends the connection: " + n.Text
	case Forgotten:
		return fmt.Sprintf("more than %d sessions: positions of the oldest are forgotten, they may come again or be missing"+
			" after a reconnect", maxSessions)
	case Incomplete:
		return "the relay holds too much to look for new sessions: some that began without a connection may be missing"
	case Malformed:
		return "the relay sent something that is no event: " + n.Text
	case Unsaved:
		return "the state cannot be saved: " + n.Text
	}
	return "notice " + strconv.Itoa(int(n.Kind))
}
