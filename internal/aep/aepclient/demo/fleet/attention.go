package fleet

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// userWindow is how long a question waits for the user, whatever the scale.
	userWindow = 3 * time.Minute
	// otherWindow is the timeout of other questions, in seconds at scale 1.
	otherWindow = 20
)

// notAsked is what an agent says in place of a question that it skips.
const notAsked = "No need to ask: my settings cover this."

// question is an open attention request of an agent.
type question struct {
	scope     *scope
	inquiry   *inquiry
	id        string // of the request
	at        time.Duration
	kind      string
	options   []string // ids of what may be chosen, nil for a form or free text
	allow     string   // the option that lets the agent go on
	byCommand bool     // it waits for the user
	answered  bool     // the answer is published; the resolution is still due
	granted   *bool    // set by the answer
	rules     aep.Asked
}

func (q *question) wantsText() bool { return q.kind != "form" && q.options == nil }

// field is an input of a form.
type field struct {
	id, kind, label string
	choices         [][2]string // of a select: id and label
}

var form = []field{
	{"region", "select", "Which region goes first?", [][2]string{{"eu", "Europe"}, {"us", "North America"}, {"ap", "Asia-Pacific"}}},
	{"staged", "boolean", "Deploy to staging first?", nil},
	{"percent", "number", "What percentage of the hosts?", nil},
	{"note", "string", "A note for the log", nil},
}

// planInquiry plans a question and the call that follows it. A refusal replaces
// the rest of the story.
func (a *agent) planInquiry(s *scope, in *inquiry, c call) {
	granted := new(bool)
	a.ask(s, in, granted)
	a.add(0.3, func() []byte {
		if *granted || in.ifRefused == "" {
			tasks := a.attempts(s, c)
			a.insert(tasks[1:]...)
			return tasks[0].do()
		}
		a.plan = nil
		a.add(0.5, func() []byte { return a.endStep(s, "error") })
		a.planReply(s, in.ifRefused, nil)
		return a.denied(s, c.tool, "user_setting")
	})
}

// ask plans a request, and how it ends if no command answers it.
func (a *agent) ask(s *scope, in *inquiry, granted *bool) {
	kind, subject := in.kind, in.subject
	prompt, options := in.prompt, in.options
	a.add(1, func() []byte {
		if kind == "input" {
			s.answer = in.usual
		}
		byCommand := a.fleet.cfg.Control
		// The user gets a few questions that stay, and only ones that say what they want.
		if byCommand && (a.level < levelRedacted || a.fleet.Stats().Questions >= a.fleet.maxAsking) {
			*granted = true
			return a.status(s, notAsked, "info")
		}
		q := &question{scope: s, inquiry: in, at: a.now, kind: kind, byCommand: byCommand, granted: granted}
		d := data("kind", kind)
		if a.level < levelRedacted { // structure only (R249)
			prompt = aep.Prompt{Before: a.name + " requests " + kind + ": " + subject}
		}
		prompt.Put(d)
		if kind == "form" {
			d["fields"] = a.fields()
		} else if options != nil {
			d["options"] = a.choices(options)
			q.options = idsOf(options)
			q.allow = q.options[0]
		}
		open := time.Duration(otherWindow * a.fleet.scale * float64(time.Second))
		d["respond_via"] = []string{"oob"}
		if byCommand {
			open, d["respond_via"] = userWindow, []string{"control", "oob"}
		}
		d["expires_at"] = a.fleet.base.Add(a.now + open).UTC().Format(time.RFC3339)
		b := a.emit(s, "attention.requested", more{subject: subject, severity: "notice", trace: true, cause: s.runID, data: d})
		q.id = s.last
		// These agents run nothing, so other AEP programs, which send no digest, may answer them (R4810).
		q.rules = aep.Asked{Kind: kind, Options: q.options, DigestOptional: true}
		if slices.Contains(q.options, "deny") {
			q.rules.Refusal = "deny"
		}
		q.rules.Published(b)
		a.question = q
		a.insert(a.ending(q, a.now+open)...)
		return b
	})
}

// ending returns how a question ends without a command: it expires, or a colleague
// answers it. A colleague leaves the user nearly all of the time.
func (a *agent) ending(q *question, expires time.Duration) []task {
	if a.chance(0.2) {
		return []task{{at: expires, question: true, do: func() []byte {
			a.question = nil
			return a.emit(q.scope, "attention.timeout", more{
				subject: q.id, severity: "notice", cause: q.id, data: data("after_ms", a.millis(q.at)),
			})
		}}}
	}
	made := &aep.Answer{}
	switch {
	case q.kind == "form":
		made.Values = map[string]json.RawMessage{"staged": json.RawMessage("true"), "percent": json.RawMessage("20")}
	case q.wantsText():
		made.Text = q.inquiry.usual
	case a.chance(0.75):
		made.Option = q.allow
	default:
		made.Option = q.options[len(q.options)-1]
	}
	var at time.Duration
	if q.byCommand {
		at = expires - time.Second
	}
	answered := ""
	return []task{
		{wait: 3 + 5*a.rng.Float64(), at: at, question: true, do: func() []byte {
			b := a.answered(q, made, "oob", q.id)
			answered = q.scope.last
			return b
		}},
		{wait: 0.1, question: true, do: func() []byte { return a.resolve("answered", answered) }},
	}
}

// answered returns the event that reports an answer.
func (a *agent) answered(q *question, w *aep.Answer, via, cause string) []byte {
	q.answered = true
	*q.granted = q.kind == "form" || w.Option == q.allow
	if q.wantsText() {
		q.scope.answer = w.Text
	} else if i := slices.Index(q.options, w.Option); i >= 0 && q.kind == "input" {
		q.scope.answer = q.inquiry.options[i][1]
	}
	d := payload{}
	if w.Option != "" {
		d["option"] = w.Option
	}
	if w.Text != "" {
		a.text(d, "text", w.Text)
	}
	if w.Values != nil {
		d["values"] = a.values(w.Values)
	}
	m := more{subject: q.id, cause: cause, data: data("answer", d).with("via", via)}
	if via == "oob" {
		m.data.with("by", "colleague")
	} else if by := a.sender(cause); by != "" {
		m.data.with("by", by)
	}
	return a.emit(q.scope, "attention.answered", m)
}

// values keeps the form's fields, and strings only if the capture level allows
// them.
func (a *agent) values(in map[string]json.RawMessage) payload {
	out := payload{}
	for _, f := range form {
		raw, present := in[f.id]
		if present && f.fits(raw) && (f.kind == "boolean" || f.kind == "number" || a.level >= levelRedacted) {
			out[f.id] = raw
		}
	}
	return out
}

// fits reports whether a value has the field's type.
func (f field) fits(raw json.RawMessage) bool {
	var v any
	if json.Unmarshal(raw, &v) != nil {
		return false
	}
	kind := ""
	switch v := v.(type) {
	case bool:
		kind = "boolean"
	case float64:
		kind = "number"
	case string:
		kind = "string"
		if slices.Contains(idsOf(f.choices), v) {
			kind = "select"
		}
	}
	return kind == f.kind
}

// resolve closes the open question.
func (a *agent) resolve(how, cause string) []byte {
	q := a.question
	a.question = nil
	d := data("resolution", how).with("latency_ms", a.millis(q.at))
	return a.emit(q.scope, "attention.resolved", more{subject: q.id, cause: cause, data: d})
}

// drop closes the open question without an answer, if it has none.
func (a *agent) drop() []byte {
	if a.question.answered {
		return a.resolve("answered", a.question.id)
	}
	return a.resolve("dismissed", a.question.id)
}

// choices returns what may be chosen; labels say nothing at level metadata
// (R250).
func (a *agent) choices(list [][2]string) []payload {
	var out []payload
	for i, o := range list {
		label := o[1]
		if a.level < levelRedacted {
			label = strconv.Itoa(i + 1)
		}
		out = append(out, payload{"id": o[0], "label": label})
	}
	return out
}

func idsOf(choices [][2]string) (ids []string) {
	for _, c := range choices {
		ids = append(ids, c[0])
	}
	return ids
}

func (a *agent) fields() []payload {
	var out []payload
	for i, f := range form {
		label := f.label
		if a.level < levelRedacted {
			label = strconv.Itoa(i + 1)
		}
		spec := payload{"id": f.id, "type": f.kind, "label": label}
		switch f.kind {
		case "select":
			spec.with("choices", a.choices(f.choices))
		case "number":
			spec.with("min", 1).with("max", 100)
		}
		out = append(out, spec)
	}
	return out
}

// checkForm returns what is wrong with the answer to a form, or "".
func (q *question) checkForm(w aep.Answer) string {
	if q.kind == "form" && w.Values == nil {
		return "a form needs answer.values"
	}
	for _, f := range form {
		if raw, present := w.Values[f.id]; present && !f.fits(raw) {
			return f.id + " must be a " + f.kind
		}
	}
	return ""
}
