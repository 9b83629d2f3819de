package hooks

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// InquiryAgent is the agent of an Inquiry's events.
const InquiryAgent = "ask"

// OptionDeny is the ID of the option that refuses.
const OptionDeny = "deny"

// Option is an answer that a question offers.
type Option struct{ ID, Label string }

// Query is a question of a program that has no hooks. Without options and free
// text, it asks for permission. It never has both.
type Query struct {
	Prompt     aep.Prompt
	Options    []Option
	FreeText   bool
	Label, Dir string   // of the session
	For        []string // the only grants that may answer; empty for all
	Addressed  bool     // the question names them
	Timeout    time.Duration
	// DigestOptional is as in Options.
	DigestOptional bool
}

// Verdict is what a person has decided about a Query.
type Verdict struct {
	Option, Text string
	Stopped      bool   // by control.cancel or a denial that was not offered; Text is the reason
	By           string // the sender's grant, or "" if the relay did not name it
	Agent        string // what the sender calls itself
}

// Inquiry maps a session that consists of one Query. It has no run, so no reader
// reports one as finished. It belongs to one goroutine.
type Inquiry struct {
	mapper   *Mapper
	session  *session
	question string
	verdict  *Verdict
}

// InquiryCommands returns the types of the commands that an Inquiry obeys.
func InquiryCommands() []string { return []string{respondCommand, cancelCommand} }

// NewInquiry returns an Inquiry and the events that open its session and ask. It uses
// only NewID and Owner of the options.
func NewInquiry(q Query, o Options, now time.Time) (*Inquiry, []Draft) {
	o.Waits = Waits{DialogNever: q.Timeout}
	o.DigestOptional = q.DigestOptional
	in := &Inquiry{
		mapper:  NewMapper(&Tool{Name: InquiryAgent, Title: "sluice ask"}, o),
		session: &session{ID: InquiryAgent + "-" + o.NewID(), Seen: now, Origin: Origin{Headless: true}},
	}
	in.mapper.sessions[in.session.ID] = in.session
	c := in.call(now)
	c.dir = q.Dir
	c.startSession(object{"label": q.Label})

	kind := "input"
	if len(q.Options) == 0 && !q.FreeText {
		kind = "permission"
		q.Options = []Option{{"allow", "Allow"}, {OptionDeny, "Deny"}}
	}
	var choices []choice
	for _, option := range q.Options {
		choices = append(choices, choice{ID: option.ID, Label: option.Label})
	}
	decide := func(a answer) (object, []byte, error) {
		v := q.VerdictOf(a.Option, a.Text)
		in.verdict = &v
		return prune(object{"option": v.Option, "text": v.Text}), nil, nil
	}
	if q.Label != "" { // the session's name can change, but the digest covers the prompt
		q.Prompt.Before = "[" + q.Label + "] " + q.Prompt.Before
	}
	data := object{"kind": kind, "prompt": q.Prompt}
	if len(choices) > 0 {
		data["options"] = choices
	}
	if q.Addressed {
		data["for"] = q.For
	}
	rules := aep.Asked{Refusal: OptionDeny, From: q.For}
	in.question = c.ask(&question{decide: decide, rules: rules}, "", data).ID
	return in, c.result.Events
}

// VerdictOf turns a denial that the Query has not offered into a stop. Readers offer nothing
// else in a conflict (R2506), and the caller expects no option but its own.
func (q Query) VerdictOf(option, text string) Verdict {
	isOffered := slices.ContainsFunc(q.Options, func(o Option) bool { return o.ID == option })
	isStop := option == OptionDeny && !isOffered && len(q.Options) > 0
	return Verdict{Option: option, Text: text, Stopped: isStop}
}

// Published is [Mapper.Published] for the question.
func (in *Inquiry) Published(event []byte) { in.mapper.Published(in.question, event) }

// Command is like [Mapper.Command]. It returns a Verdict for the one command that
// closes the question, and then also ends the session.
func (in *Inquiry) Command(text []byte, sender string, now time.Time) ([]Draft, *Verdict) {
	c := in.call(now)
	if json.Unmarshal(text, &c.payload) != nil || c.text("id") == "" || c.text("session") != in.session.ID {
		return nil, nil
	}
	c.order, in.verdict = order{c.text("id"), sender}, nil
	if c.text("type") == cancelCommand && !in.session.Ended {
		c.accept()
		c.resolve(in.session.question(in.question), "dismissed", c.order.id, nil).By = sender
		c.emitPhase(aep.PhaseStopped, c.order)
		in.verdict = &Verdict{Stopped: true, Text: c.child("data").text("reason")}
	} else {
		c.result = in.mapper.Command(text, sender, now)
	}
	if in.verdict != nil {
		in.verdict.By, in.verdict.Agent = sender, cmp.Or(c.name("agent"), "somebody")
		c.endSession("normal")
	}
	return c.result.Events, in.verdict
}

// Timeout closes the question as unanswered, and ends the session.
func (in *Inquiry) Timeout(now time.Time) []Draft {
	return append(in.mapper.Timeout(in.question, now).Events, in.Withdraw(now)...)
}

// Withdraw dismisses the question if it is open, and ends the session.
func (in *Inquiry) Withdraw(now time.Time) []Draft {
	c := in.call(now)
	c.endSession("normal")
	return c.result.Events
}

func (in *Inquiry) call(now time.Time) *call {
	return &call{mapper: in.mapper, sessionID: in.session.ID, session: in.session, now: now}
}
