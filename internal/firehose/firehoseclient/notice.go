package firehoseclient

import (
	"fmt"
	"strconv"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/client"
)

// Sink receives the output of Follow, on one goroutine. An error from Frame or
// Flush ends Follow with that error.
type Sink interface {
	// Frame receives a message and its scanned fields, both borrowed until return.
	// That includes #info and error frames. A frame of unknown type has only Type
	// and possibly Seq.
	Frame(message []byte, f *firehose.Frame) error
	// Notice receives a status message, in order with the frames.
	Notice(n Notice)
	// Flush is called when no input is pending, and before the cursor is saved.
	Flush() error
}

// Kind says what a Notice is about.
type Kind = client.NoticeKind

// The kinds of notices.
const (
	Unreachable = client.Unreachable
	Lost        = client.Lost
	// Connected: an outage has ended. Seq is the requested cursor, or -1.
	Connected Kind = iota + 1
	// Outdated: the relay no longer holds the frames after the cursor (F20, F22).
	Outdated
	// Told: any other #info.
	Told
	// Malformed: a message cannot be read, and was left out (F58, F59).
	Malformed
	// NotRising: the number Seq is not above Last, the frame was left out (F60).
	NotRising
	// Unsaved: the cursor file cannot be written at the moment.
	Unsaved
)

// Notice is a status message for the user. Text is safe for a terminal.
type Notice struct {
	Kind      Kind
	Text      string
	Seq, Last int64
}

// String returns the message. Its wording is stable.
func (n Notice) String() string {
	switch n.Kind {
	case Unreachable, Lost:
		return client.OutageText(n.Kind, n.Text)
	case Connected:
		if n.Seq < 0 {
			return "connected; there was no cursor to resume from, so frames may be missing"
		}
		return "connected, resuming after seq " + strconv.FormatInt(n.Seq, 10)
	case Outdated:
		return "frames after the cursor are gone: " + n.Text
	case Told:
		return "the relay says " + n.Text
	case Malformed:
		return "skipped an unreadable message: " + n.Text
	case NotRising:
		return fmt.Sprintf("skipped seq %d, which arrived after seq %d", n.Seq, n.Last)
	case Unsaved:
		return "the cursor cannot be saved: " + n.Text
	}
	return "notice " + strconv.Itoa(int(n.Kind))
}

// Stats counts what Follow did.
type Stats struct {
	Frames    int64 // numbered frames of a known kind delivered
	Malformed int64 // messages that could not be read
	NotRising int64 // frames whose number did not rise
	Connected int64 // connections that were made
}
