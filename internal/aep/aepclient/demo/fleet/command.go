package fleet

import (
	"container/heap"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/codec/exactjson"
)

// Accepts are the commands that agents obey, as they declare it in their hello.
func Accepts() []string {
	return []string{typeRespond, typeCancel, typePause, typeResume}
}

const (
	typeRespond = "control.attention.respond"
	typeCancel  = "control.cancel"
	typePause   = "control.pause"
	typeResume  = "control.resume"
)

// command is what an agent reads of a command.
type command struct {
	ID      string      `json:"id"`
	Type    string      `json:"type"`
	Source  string      `json:"source"`
	Session string      `json:"session"`
	Run     string      `json:"run"`
	Subject string      `json:"subject"`
	Cause   string      `json:"cause"`
	Data    commandData `json:"data"`

	text      []byte
	sender    string // the grant that the relay named, or ""
	rejection string // the value of aep.AttrReason, if any
}

type commandData struct {
	Scope  string `json:"scope"`
	Reason string `json:"reason"`
}

// Command passes a command to an agent at a time since the start. The resulting
// events are due at once. It returns false, and nothing is answered, if the
// session is unknown, too many commands are pending or text is not a command.
// text is borrowed until return. The sender is the grant that the relay named, or "".
func (f *Fleet) Command(at time.Duration, agent int, text []byte, sender string) bool {
	if agent < 0 || agent >= len(f.agents) {
		return false
	}
	c := command{text: slices.Clone(text), sender: sender}
	wrong := exactjson.Unmarshal(text, &c)
	if c.ID == "" || c.Session == "" || c.Source == "" || !slices.Contains(Accepts(), c.Type) {
		return false
	}
	due, _ := f.Due()
	f.now = max(f.now, min(at, due))
	a := f.agents[agent]
	if !a.take(&c, wrong) {
		return false
	}
	a.now = f.now
	a.schedule()
	heap.Fix(&f.queue, a.place)
	return true
}

// take plans the response to a command. malformed is set if a member has the
// wrong type.
func (a *agent) take(c *command, malformed error) bool {
	key := c.Source + "\x00" + c.ID
	ack, again := a.acks[key]
	s := a.scopeOf(c.Session)
	switch {
	case again && ack == nil: // the acknowledgement is pending
		return true
	case len(a.urgent) >= urgentCount, !again && s == nil:
		return false
	case again:
		a.urgent = append(a.urgent, task{do: func() []byte { return slices.Clone(ack) }})
		return true
	}
	a.remember(key)
	a.fleet.commands++
	// A command is evaluated after the events of earlier commands. If it is
	// accepted, its effects precede later commands.
	a.urgent = append(a.urgent, a.actingFor(c, task{do: func() []byte {
		reason := "invalid"
		detail := "a member has the wrong type"
		var follow []task
		if malformed == nil {
			reason, detail, follow = a.obey(c, s)
		}
		if reason == "" {
			a.acks[key] = a.emit(s, "control.accepted", more{cause: c.ID})
		} else {
			a.acks[key] = a.emit(s, "control.rejected", more{
				cause: c.ID, severity: "notice", reason: c.rejection, data: a.text(data("reason", reason), "detail", detail),
			})
		}
		for i, t := range follow {
			follow[i] = a.actingFor(c, t)
		}
		a.urgent = append(follow, a.urgent...)
		return slices.Clone(a.acks[key])
	}}))
	return true
}

// actingFor returns a task whose event may be the acknowledgement or an outcome of c.
func (a *agent) actingFor(c *command, t task) task {
	return task{do: func() []byte {
		a.command = c
		defer func() { a.command = nil }()
		return t.do()
	}}
}

// sender returns who sent the command that an event with this cause reports on, or
// "". The resolution of an answer has the answer as its cause.
func (a *agent) sender(cause string) string {
	if c := a.command; c != nil && (cause == c.ID || c.Type == typeRespond) {
		return c.sender
	}
	return ""
}

// remember makes room for an acknowledgement (FLEET-4, FLEET-5).
func (a *agent) remember(key string) {
	a.acks[key] = nil
	a.ackOrder = append(a.ackOrder, key)
	if len(a.ackOrder) > ackCount {
		delete(a.acks, a.ackOrder[0])
		a.ackOrder = append(a.ackOrder[:0], a.ackOrder[1:]...)
	}
}

// obey returns either the reason and detail of a rejection, or the events that
// follow acceptance.
func (a *agent) obey(c *command, s *scope) (reason, detail string, follow []task) {
	switch {
	case a.finishing:
		return "refused", "the demonstration ends", nil
	case !s.open:
		return "invalid", "the session has ended", nil
	case s != a.main && c.Type != typeRespond:
		return "refused", "send commands for a sub-agent to its parent: session " + a.main.name, nil
	}
	switch c.Type {
	case typeRespond:
		return a.respond(c, s)
	case typeCancel:
		return a.cancel(c, s)
	case typePause:
		a.held = true
		return "", "", []task{{do: func() []byte { return a.steered(s, aep.PhasePaused, c.ID) }}}
	default:
		if !a.held {
			return "invalid", "the session is not paused", nil
		}
		a.held = false
		return "", "", []task{{do: func() []byte { return a.steered(s, aep.PhaseResumed, c.ID) }}}
	}
}

// steered makes the event that completes a pause or a resume.
func (a *agent) steered(s *scope, phase, cause string) []byte {
	return a.emit(s, "progress.status", more{subject: phase, cause: cause, severity: "notice", data: a.text(data("phase", phase), "message", phase)})
}

func (a *agent) respond(c *command, s *scope) (reason, detail string, follow []task) {
	q := a.question
	if q == nil || q.answered || q.scope != s || (c.Subject != q.id && c.Cause != q.id) {
		return "invalid", "there is no such open request", nil
	}
	given, err := q.rules.Check(c.text, c.sender, aep.NoCeiling)
	if err != nil {
		reason, c.rejection = approval.RejectionOf(err)
		return reason, err.Error(), nil
	}
	if wrong := q.checkForm(given); wrong != "" {
		return "invalid", wrong, nil
	}
	a.plan = slices.DeleteFunc(a.plan, func(t task) bool { return t.question })
	answered := ""
	return "", "", []task{
		{do: func() []byte {
			b := a.answered(q, &given, "control", c.ID)
			answered = s.last
			return b
		}},
		{do: func() []byte { return a.resolve("answered", answered) }},
	}
}

func (a *agent) cancel(c *command, s *scope) (reason, detail string, follow []task) {
	whole := c.Data.Scope == "session"
	switch {
	case !whole && c.Data.Scope != "run":
		return "invalid", "data.scope is neither run nor session", nil
	case !whole && s.run == "":
		return "invalid", "no run is open", nil
	case c.Run != "" && c.Run != s.run:
		return "invalid", "that run is not open", nil
	}
	a.plan = nil
	a.held = false
	s.turns = nil // the rest of the story builds on this run
	then := func(do func() []byte) { follow = append(follow, task{do: do}) }
	if a.question != nil {
		then(a.drop)
	}
	for _, child := range a.past {
		if child == s || !child.open {
			continue
		}
		if child.run != "" {
			then(func() []byte { return a.cancelRun(child, "control", "its parent is cancelled", c.ID) })
		}
		then(func() []byte { return a.endSession(child, "killed", c.ID) })
	}
	if s.run != "" {
		then(func() []byte { return a.cancelRun(s, "control", c.Data.Reason, c.ID) })
	}
	if whole {
		then(func() []byte { return a.endSession(s, "killed", c.ID) })
	}
	return "", "", follow
}
