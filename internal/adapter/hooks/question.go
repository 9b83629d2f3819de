package hooks

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
)

const (
	respondCommand = "control.attention.respond"
	// maxQuestions bounds the open questions of a session. One more hands the
	// oldest back to the tool.
	maxQuestions = 32
	// noticeTopic marks a question that any progress of the agent closes.
	noticeTopic = "notice"
)

var errClosed = errors.New("the session has no open question with this ID; it has timed out or has been answered, perhaps in the tool's window")

// question is an open attention.requested.
type question struct {
	ID, Run string
	Asked   time.Time

	topic         string // matches the hook that shows the question is settled
	call          string // the ID of the tool.requested that it is about, if any
	subagent      string
	kind, subject string
	dialog        Dialog
	held          bool   // its hook waits
	again         bool   // it continues a question whose hook has returned
	seen          bool   // the tool's status has shown a dialog
	refused       bool   // by an answer
	draft         *Draft // while held, for asking again
	fields        any
	rules         aep.Asked // which answers count
	// decide takes an answer that the rules let pass. It returns the answer as applied
	// and the hook's reply. It is nil if only the tool can take the answer.
	decide func(answer) (applied object, reply []byte, err error)
}

// savedQuestion is a question in a Snapshot. Older snapshots have no topic.
type savedQuestion struct {
	ID       string    `json:"id"`
	Run      string    `json:"run,omitempty"`
	Asked    time.Time `json:"asked"`
	Topic    string    `json:"topic,omitempty"`
	Subagent string    `json:"subagent,omitempty"`
	Kind     string    `json:"kind,omitempty"`
	Subject  string    `json:"subject,omitempty"`
	Dialog   Dialog    `json:"dialog,omitzero"`
	Held     bool      `json:"held,omitzero"`
	Again    bool      `json:"again,omitzero"`
}

// MarshalJSON implements json.Marshaler.
func (q *question) MarshalJSON() ([]byte, error) {
	return json.Marshal(savedQuestion{q.ID, q.Run, q.Asked, q.topic, q.subagent, q.kind, q.subject, q.dialog, q.held, q.again})
}

// UnmarshalJSON implements json.Unmarshaler.
func (q *question) UnmarshalJSON(text []byte) error {
	var s savedQuestion
	err := json.Unmarshal(text, &s)
	*q = question{
		ID: s.ID, Run: s.Run, Asked: s.Asked, topic: s.Topic, subagent: s.Subagent,
		kind: s.Kind, subject: s.Subject, dialog: s.Dialog, held: s.Held, again: s.Again,
	}
	return err
}

// Command handles a command event. The first event of the result accepts or
// rejects it. The result is empty if the command has no ID or session. The sender
// is the grant that the relay named, or "".
func (m *Mapper) Command(text []byte, sender string, now time.Time) Result {
	c := &call{mapper: m, now: now}
	if json.Unmarshal(text, &c.payload) != nil || c.text("id") == "" || c.text("session") == "" {
		return Result{}
	}
	c.session = &session{ID: c.text("session"), Started: now}
	c.order = order{c.text("id"), sender}
	if c.text("type") != respondCommand {
		c.obey()
	} else if err := c.respond(text); err != nil {
		c.rejectAnswer(err)
	}
	return c.result
}

// Published records the event that a question's draft became, which is borrowed
// until return. Before that, an answer with digests is rejected (HOOK-7).
func (m *Mapper) Published(id string, event []byte) {
	if _, q := m.findQuestion(id); q != nil && q.decide != nil {
		q.rules.Published(event)
	}
}

// Timeout lets go of the hook of a question, if it is still held.
func (m *Mapper) Timeout(id string, now time.Time) Result {
	s, q := m.findQuestion(id)
	c := &call{mapper: m, session: s, now: now}
	if q != nil && q.held {
		c.letGo(q)
	}
	return c.result
}

// Dismiss closes a question whose hook stopped waiting, if it is still open.
func (m *Mapper) Dismiss(id string, now time.Time) Result {
	s, q := m.findQuestion(id)
	c := &call{mapper: m, session: s, now: now}
	if q != nil {
		c.resolve(q, "dismissed", q.ID, nil)
		s.asked = false // if the dialog is still there, its notification asks again
	}
	return c.result
}

// DismissUnknown closes a published question if the Mapper does not have it, since
// no answer could. The event is borrowed until return.
func (m *Mapper) DismissUnknown(event []byte, now time.Time) Result {
	var e struct {
		ID, Session, Run string
		Time             time.Time
	}
	if json.Unmarshal(event, &e) != nil {
		return Result{}
	}
	if _, q := m.findQuestion(e.ID); q != nil {
		return Result{}
	}
	c := &call{mapper: m, session: &session{ID: e.Session, Started: now}, now: now}
	c.resolve(&question{ID: e.ID, Run: e.Run, Asked: e.Time}, "dismissed", e.ID, nil)
	return c.result
}

// Close lets go of all hooks. Sessions, runs and dialogs outlive the adapter.
func (m *Mapper) Close(now time.Time) Result {
	c := &call{mapper: m, now: now}
	for _, c.session = range m.sessions {
		c.suspendSteering()
		c.dismiss(func(q *question) bool { return q.topic == "" || q.dialog == DialogNever })
		for _, q := range slices.Clone(c.session.Questions) {
			if q.held {
				c.letGo(q)
			}
		}
	}
	return c.result
}

func (m *Mapper) findQuestion(id string) (*session, *question) {
	for _, s := range m.sessions {
		if q := s.question(id); q != nil {
			return s, q
		}
	}
	return nil, nil
}

func (s *session) question(id string) *question {
	for _, q := range s.Questions {
		if q.ID == id {
			return q
		}
	}
	return nil
}

// ask publishes a question, and holds the hook if a command can answer it.
//
// The event tells readers how the question can be answered. With "control" they offer
// buttons, so it says that only while something waits to carry the answer to the tool.
// Otherwise it says "oob" (out of band): readers show that the session waits, and send the
// person to the tool's window.
func (c *call) ask(q *question, subject string, data object) *Draft {
	if c.showOnly {
		q.decide, data["options"] = nil, nil
	}
	c.ensureSession()
	s := c.session
	if len(s.Questions) >= maxQuestions {
		// The oldest is closed with an event. If it were only forgotten, readers would show
		// it as open.
		c.resolve(s.Questions[0], "dismissed", s.Questions[0].ID, nil)
	}
	q.dialog, q.subject = c.dialog(), subject
	q.kind, _ = data["kind"].(string)
	q.offer(data)
	q.rules.DigestOptional = c.mapper.options.DigestOptional
	if wait := c.mapper.options.Waits[q.dialog]; wait > 0 && q.decide != nil {
		q.held = true
		data["respond_via"] = []any{"control"}
		data["expires_at"] = c.now.Add(wait).UTC().Format(time.RFC3339)
		if away := c.mapper.options.AwayWaits[q.dialog]; away > wait {
			data["away_ms"] = away.Milliseconds()
		}
	} else {
		data["respond_via"], q.decide = []any{"oob"}, nil
	}
	if p, ok := data["prompt"].(aep.Prompt); ok {
		p.Put(data)
	}
	prompt, _ := data["prompt"].(string)
	data["prompt"] = cmp.Or(prompt, c.mapper.tool.Name+" requests input")
	d := c.emit("attention.requested", subject, data)
	if c.subagent() != "" && d.Run == s.Run.ID { // that run's end would close it for readers
		d.Run = ""
	}
	// The cause ties the question to the tool call that it is about, so that readers can
	// show the two together.
	for _, open := range s.calls {
		if open.topic == q.topic {
			d.Cause = open.event
		}
	}
	q.ID = d.ID
	q.Run = d.Run
	q.Asked = c.now
	q.subagent = c.subagent()
	q.fields = data["fields"]
	s.Questions = append(s.Questions, q)
	s.asked = true
	c.result.Changed = true
	if q.held {
		c.result.Question, c.result.Dialog = q.ID, q.dialog
	}
	return d
}

// takeNoReason marks a question whose tool has no place for the reason of a refusal.
// A reason that comes anyway is not published, because readers would think that the
// agent had it.
func (c *call) takeNoReason(asked *Draft) {
	q := c.session.question(asked.ID)
	decide := q.decide
	if decide == nil {
		return
	}
	asked.Data["no_reason"] = true
	q.decide = func(a answer) (object, []byte, error) {
		recorded, reply, err := decide(a)
		delete(recorded, "text")
		return recorded, reply, err
	}
}

func (c *call) reject(reason, detail string) *Draft {
	d := c.emit("control.rejected", "", object{"reason": reason, "detail": detail})
	d.causedBy(c.order)
	return d
}

// rejectAnswer names the cause in an attribute too, because a ceiling may hide the detail.
func (c *call) rejectAnswer(err error) {
	reason, attribute := approval.RejectionOf(err)
	if errors.Is(err, errClosed) {
		attribute = aep.ReasonQuestionClosed
	}
	c.reject(reason, err.Error()).Reason = attribute
}

// respond applies an answer. If it fails, nothing has changed (HOOK-4).
//
// So every check comes before c.accept: that the question is open in this session, that a
// hook or a daemon still waits for it, that the sender is one of the people asked, that the
// answer is for the text that was published, and that it fits the question.
func (c *call) respond(text []byte) error {
	s, q := c.mapper.findQuestion(c.text("subject"))
	// The relay has checked the sender's rights for the command's session only. An answer
	// must not reach another session's question by naming its id.
	if q == nil || s.ID != c.session.ID {
		return errClosed
	}
	if q.decide == nil {
		return errors.New("this question can be answered only in " + c.mapper.tool.Title)
	}
	sent, err := q.answerIn(text, c.order.by)
	if err != nil {
		return err
	}
	applied, reply, err := q.decide(sent)
	if err != nil {
		return err
	}
	c.session = s
	q.refused = applied["option"] == q.rules.Refusal
	if !q.refused {
		c.result.Approval = &Approval{s, q}
	}
	command := c.accept()
	data := object{"answer": applied, "by": cmp.Or(command.by, c.name("agent")), "via": "control"}
	d := c.emitAbout(q, "attention.answered", command.id, data)
	d.Fields, d.By = q.fields, command.by
	c.resolve(q, "answered", command.id, reply).By = command.by
	return nil
}

// progress records that the agent has moved on. It dismisses notices and the
// questions that match.
func (c *call) progress(match func(*question) bool) {
	c.session.asked = false
	c.dismiss(func(q *question) bool { return q.topic == noticeTopic || match(q) })
}

func (c *call) dismissAll() { c.dismiss(func(*question) bool { return true }) }

func (c *call) dismiss(match func(*question) bool) {
	for _, q := range slices.Clone(c.session.Questions) {
		if match(q) {
			c.resolve(q, "dismissed", q.ID, nil)
		}
	}
}

func (c *call) resolve(q *question, resolution, cause string, reply []byte) *Draft {
	c.release(q, reply)
	return c.emitAbout(q, "attention.resolved", cause, object{"resolution": resolution, "latency_ms": c.since(q.Asked)})
}

func (c *call) emitAbout(q *question, eventType, cause string, data object) *Draft {
	d := c.emit(eventType, q.ID, data)
	d.Run, d.Cause = q.Run, cause
	return d
}

// release forgets a question and replies to its hook.
func (c *call) release(q *question, reply []byte) {
	c.session.Questions = slices.DeleteFunc(c.session.Questions, func(open *question) bool { return open == q })
	c.session.noteClosed(q)
	c.result.Changed = true
	if q.held {
		c.result.Replies = append(c.result.Replies, Reply{Question: q.ID, Body: reply})
	}
}
