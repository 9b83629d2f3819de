package timeline

import (
	"time"

	"github.com/sluice-relay/sluice/internal/client/render"
)

// Kind says what a node is.
type Kind string

// The kinds of nodes.
const (
	KindRun        Kind = "run"
	KindStep       Kind = "step"
	KindTool       Kind = "tool"
	KindAttention  Kind = "attention"
	KindDelegation Kind = "delegation"
	KindCommand    Kind = "command"
	KindReply      Kind = "reply"   // a reply that came in pieces
	KindEvent      Kind = "event"   // an event by itself
	KindRestart    Kind = "restart" // a new epoch
	KindGap        Kind = "gap"     // missing events
)

// Status is the state of a span.
type Status string

// The states of a span.
const (
	StatusNone      Status = "" // has no beginning and end of its own
	StatusOpen      Status = "open"
	StatusUnended   Status = "unended" // over, but without an end event
	StatusFinished  Status = "finished"
	StatusFailed    Status = "failed"
	StatusCancelled Status = "cancelled"
	StatusDenied    Status = "denied"
	StatusAnswered  Status = "answered"
	StatusResolved  Status = "resolved" // no answer was seen
	StatusTimeout   Status = "timed out"
	StatusAccepted  Status = "accepted"
	StatusRejected  Status = "rejected"
)

// Node is a span or a single event. Texts are truncated to maxWordBytes and not
// escaped.
type Node struct {
	Kind Kind `json:"kind"`
	// Name is the run, the step, the tool, the kind of a question, the agent
	// type of a delegation, the command, or the type of an event.
	Name string `json:"name,omitempty"`
	// ID is the event id of a question or command, which answers refer to.
	ID     string `json:"id,omitempty"`
	Status Status `json:"status,omitempty"`
	// Start is when it was first seen: at its start, if StartMissing is false.
	Start        time.Time `json:"start,omitzero"`
	End          time.Time `json:"end,omitzero"`
	StartMissing bool      `json:"start_missing,omitempty"`
	// DurationMillis is the duration that the agent reported, else End minus
	// Start, else nil.
	DurationMillis *int64 `json:"duration_ms,omitempty"`
	Severity       string `json:"severity,omitempty"`
	// Detail describes the start or the single event; Outcome describes the end.
	Detail  string `json:"detail,omitempty"`
	Outcome string `json:"outcome,omitempty"`
	// By is the verified name of who caused the end or the single event.
	By string `json:"by,omitempty"`
	// Question has the lines of a question of which Detail does not say all. They
	// are not truncated.
	Question []string `json:"question,omitempty"`
	Epoch    int64    `json:"epoch"`
	// Pieces counts the pieces of a reply.
	Pieces int `json:"pieces,omitempty"`
	// Missing is a gap's size, or 0 if unknown. Announced is set if the relay
	// reported the gap.
	Missing   int64   `json:"missing,omitempty"`
	Announced bool    `json:"announced,omitempty"`
	Children  []*Node `json:"children,omitempty"`

	begun bool // its start event was seen
	ended bool
	rows  []render.Row // of any question
	call  *Node        // the tool call that a question is about

	ownRun *Node  // the latest run that a delegation has caused
	endRun string // the run that its end names
}

// Timeline is what happened in one session.
type Timeline struct {
	Session string   `json:"session"`
	Agents  []string `json:"agents"` // in order of appearance
	render.Origin
	// Events counts the events shown, Repeated the duplicates, and LeftOut the
	// early events dropped by the limits.
	Events   int       `json:"events"`
	Repeated int       `json:"repeated,omitempty"`
	LeftOut  int       `json:"left_out,omitempty"`
	Start    time.Time `json:"start,omitzero"`
	End      time.Time `json:"end,omitzero"`
	// Ended is set if session.ended came last.
	Ended bool `json:"ended"`
	// Totals counts spans, gaps and restarts by kind and status.
	Totals   map[Kind]map[Status]int `json:"totals"`
	Errors   int                     `json:"errors,omitempty"` // error.raised
	Usage    Usage                   `json:"usage,omitzero"`
	Children []*Node                 `json:"children"`
}
