package hooks

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// maxOutputBytes is more than any capture level keeps, so the cut exposes no part of a secret.
const maxOutputBytes = 256 << 10

// outcome is how a call has ended, by its transcript. Codex's PostToolUse follows
// without saying whether the call failed. After a command in the background, it may
// never come.
type outcome struct {
	failed   bool
	exitCode int
	output   string
	seen     time.Time
}

// closedQuestion is what a call remembers of its latest question.
type closedQuestion struct {
	id, run, refusal string
	hadDialog        bool
	refused          bool // by a command, so the events say that already
}

// refuser says who has kept a call from running.
type refuser int

const (
	byUnknown refuser = iota // a person if a dialog was open, or else a rule
	byPerson
	byRule
	byStop // the turn was interrupted
)

// findCall returns the open call with the tool's ID, or nil. The pointer is valid
// until a call starts or ends.
func (s *session) findCall(id string) *openCall {
	for i := range s.calls {
		if s.calls[i].key == id {
			return &s.calls[i]
		}
	}
	return nil
}

// noteClosed records a question that closes with the call that it is about.
func (s *session) noteClosed(q *question) {
	for i := range s.calls {
		if s.calls[i].event == q.call {
			s.calls[i].question = &closedQuestion{
				id: q.ID, run: q.Run, refusal: cmp.Or(q.rules.Refusal, OptionDeny),
				hadDialog: q.dialog != DialogNever, refused: q.refused || s.Steering.Cancel != "",
			}
		}
	}
}

// noteOutcome keeps an outcome for the hook that ends its call.
func (c *call) noteOutcome(id string, o outcome) {
	if open := c.session.findCall(id); open != nil {
		o.output = strings.Clone(o.output[:min(len(o.output), maxOutputBytes)])
		o.seen = c.now
		open.outcome = &o
	}
}

// mark adds a failure to a tool.completed. o may be nil.
func (o *outcome) mark(d *Draft) {
	if o == nil || !o.failed || d.Type != "tool.completed" {
		return
	}
	d.Data["status"] = "error"
	if o.exitCode != 0 {
		d.Data["exit_code"] = o.exitCode
	}
}

// endUnreportedCalls ends the calls whose outcome no hook has followed in time, or
// all that have an outcome.
func (c *call) endUnreportedCalls(all bool) {
	var due []openCall
	for _, open := range c.session.calls {
		if open.outcome != nil && (all || c.now.Sub(open.outcome.seen) > statusLag) {
			due = append(due, open)
		}
	}
	for _, open := range due {
		c.endFromTranscript(open.key, "tool.completed", object{"result": open.outcome.output})
	}
}

// endFromTranscript ends a call as its hook would, if it is open. It is for a
// call without a payload.
func (c *call) endFromTranscript(id, eventType string, data object) {
	s := c.session
	open := s.findCall(id)
	if open == nil {
		return
	}
	c.payload = payload{"tool_use_id": encode(id), "tool_name": encode(open.tool)}
	c.endTool(eventType, data)
	c.payload = nil
	s.endedCalls = appendBounded(s.endedCalls, id, maxOpenCalls)
}

// refuseCall ends a call that did not run. A person's refusal is the answer to the
// call's question, because AEP reserves tool.denied for policies.
func (c *call) refuseCall(id string, by refuser) {
	s := c.session
	open := s.findCall(id)
	if open == nil {
		return
	}
	c.dismiss(func(q *question) bool { return q.call == open.event })
	q := open.question
	if by == byUnknown {
		by = byRule
		if q != nil && q.hadDialog {
			by = byPerson
		}
	}
	switch {
	case q != nil && q.refused:
	case by == byRule:
		c.endFromTranscript(id, "tool.denied", object{"by": "policy"})
	case by == byPerson && q != nil:
		d := c.emit("attention.answered", q.id, object{"answer": object{"option": q.refusal}, "via": "oob"})
		d.Run, d.Cause = q.run, q.id
	}
	s.calls = slices.DeleteFunc(s.calls, func(open openCall) bool { return open.key == id })
}
