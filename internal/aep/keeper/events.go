package keeper

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"net/url"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// holder is the holder of every question's session. No grant has it, so in a fleet with owners a
// node of an older release lets nobody publish there either.
const holder = "relay"

// stage counts the changes of a record that have events.
type stage int

const (
	stageAsked stage = iota + 1
	stageAnswered
	stageEnded
)

// requestedSeq is the position of attention.requested, which follows session.started.
const requestedSeq = 1

func (r *Record) stage() stage {
	switch r.State {
	case Open:
		return stageAsked
	case Answered:
		return stageAnswered
	}
	return stageEnded
}

// event has the members that differ among a question's events.
type event struct {
	Type     string    `json:"type"`
	Seq      int64     `json:"seq"`
	Time     time.Time `json:"-"`
	Severity string    `json:"severity,omitzero"`
	Capture  string    `json:"capture,omitzero"`
	Subject  string    `json:"subject,omitzero"`
	Cause    string    `json:"cause,omitzero"`
	By       string    `json:"sluiceby,omitzero"`
	Reason   string    `json:"sluicereason,omitzero"`
	Named    string    `json:"sluicenamed,omitzero"`
	Data     any       `json:"data,omitzero"`

	round *Round // nil for the present one
	loser string // whose Allow it sets aside or voids
}

type object = map[string]any

// Requested returns the question's attention.requested. After a deletion, it has no data.
func (r *Record) Requested() (*aep.Event, error) {
	return parseEvent(r.textIn(r.OwnSession(), r.requested()))
}

// eventsOf returns the events of a stage. They depend on nothing but the record (KEEPER-7).
func (r *Record) eventsOf(s stage) []event {
	switch {
	case s == stageAsked:
		parent := object{"parent": object{"session": r.Session}}
		started := event{Type: "session.started", Time: r.Asked, Capture: "metadata", Data: parent}
		if p := r.previous(); p != nil {
			return []event{p.dismissal(), started, r.requested()}
		}
		return []event{started, r.requested()}
	case s == stageAnswered && r.Answer != nil:
		return []event{r.Answer.accepted(), r.answered()}
	case s == stageAnswered:
		return nil
	}
	var events []event
	if r.Stop != nil {
		events = append(events, r.Stop.accepted())
	}
	ended := event{Type: "session.ended", Seq: r.EndSeq + 1, Time: r.Ended, Capture: "metadata", Data: object{"reason": "normal"}}
	return append(events, r.closing(), ended)
}

func (r *Record) requested() event {
	e := event{Type: "attention.requested", Seq: requestedSeq, Time: r.Asked, Severity: "notice", Capture: r.Capture}
	if p := r.previous(); p != nil {
		e.Cause = p.questionID()
		e.Reason = p.Why
	}
	if e.Reason == aep.ReasonReplaced && len(r.Named) > 0 {
		e.Named = string(encode(r.Named))
	}
	if !r.Deleted {
		e.Data = struct {
			Wording    jsontext.Value `json:",embed"`
			For        []string       `json:"for,omitzero"`
			RespondVia []string       `json:"respond_via"`
			ExpiresAt  string         `json:"expires_at"`
		}{r.Data, r.From, []string{"control"}, timeText(r.Expires)}
	}
	return e
}

func (a *Act) accepted() event {
	return event{Type: "control.accepted", Seq: a.Seq, Time: a.At, Cause: a.Cause, By: a.By}
}

func (r *Record) answered() event {
	a, capture := r.Answer, r.Capture
	if a.Text != "" || a.Values != nil { // the asker's level says nothing of what a person types
		capture = "full"
	}
	shown := a.given()
	if a.Option == "" && a.Text != "" && r.Capture != "full" { // only its asker could redact it
		shown.Text = "[filled in]"
	}
	return event{
		Type: "attention.answered", Seq: a.Seq + 1, Time: a.At, Capture: capture, Subject: r.questionID(), Cause: a.Cause, By: a.By,
		Data: object{"answer": shown, "by": a.By, "via": "control"},
	}
}

// closing returns the event that tells how the question has ended.
func (r *Record) closing() event {
	e := event{Seq: r.EndSeq, Time: r.Ended, Capture: "metadata", Subject: r.questionID(), Cause: r.questionID()}
	if r.State == Expired && r.Answer == nil {
		e.Type = "attention.timeout"
		e.Severity = "warning"
		e.Data = object{"after_ms": max(r.Expires.Sub(r.Asked).Milliseconds(), 0)}
		return e
	}
	resolution := "dismissed"
	act := r.Stop
	if r.State == Taken || r.State == Denied {
		resolution = "answered"
		act = &r.Answer.Act
	} else {
		e.Reason = r.State
	}
	if r.State == Void && r.Answer != nil {
		e.loser = r.Answer.By
	}
	if act != nil {
		e.Cause = act.Cause
		e.By = act.By
	}
	e.Type = "attention.resolved"
	e.Severity = "notice"
	e.Data = object{"resolution": resolution, "latency_ms": max(r.Ended.Sub(r.Asked).Milliseconds(), 0)}
	return e
}

func (r *Record) questionID() string { return eventID(r.Nonce, requestedSeq) }

func eventID(nonce string, seq int64) string { return nonce + "-" + strconv.FormatInt(seq, 10) }

// textIn returns an event as one of the named session. Its epoch keeps it apart from the events
// of an earlier round, and of an earlier question under the same key, whose record is gone.
func (r *Record) textIn(session string, e event) []byte {
	nonce, asked := r.Nonce, r.Asked
	if e.round != nil {
		nonce, asked = e.round.Nonce, e.round.Asked
	}
	return encode(struct {
		AEP        string         `json:"aep"`
		ID         string         `json:"id"`
		Time       string         `json:"time"`
		Source     string         `json:"source"`
		Agent      string         `json:"agent"`
		Session    string         `json:"session"`
		Epoch      int64          `json:"epoch"`
		Kept       bool           `json:"sluicekept"`
		Asker      string         `json:"sluiceasker"`
		Key        string         `json:"sluicekey"`
		Holder     string         `json:"sluiceholder"`
		Owner      string         `json:"sluiceowner,omitzero"`
		Event      event          `json:",embed"`
		Attributes jsontext.Value `json:",embed"`
	}{
		AEP: "0.1", ID: eventID(nonce, e.Seq), Time: timeText(e.Time),
		Source: "aep://relay/agent/" + url.PathEscape(r.Agent) + "/session/" + url.PathEscape(session),
		Agent:  r.Agent, Session: session, Epoch: asked.Unix(),
		Kept:  e.round == nil, // a call has ended that round, so its end must wake no worker
		Asker: r.Session, Key: r.Key, Holder: holder, Owner: r.Owner,
		Event: e, Attributes: r.Attributes,
	})
}

func timeText(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// encode cannot fail for this package's values, whose raw members have been checked.
func encode(value any) []byte {
	text, _ := json.Marshal(value, json.Deterministic(true), jsontext.AllowInvalidUTF8(true))
	return text
}

func parseEvent(text []byte) (*aep.Event, error) {
	var sc aep.Scanner
	if err := sc.Scan(text); err != nil {
		return nil, err
	}
	return sc.Event()
}
