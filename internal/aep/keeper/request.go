package keeper

import (
	"cmp"
	"crypto/rand"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/form"
)

// Fixed limits of a request.
const (
	MaxBodyBytes = 64 << 10
	maxNameBytes = 256 // of a key, a taker, an agent and a grant
	maxFrom      = 64

	defaultTimeout = 14 * 24 * time.Hour
	maxTimeout     = 90 * 24 * time.Hour
	maxWait        = 25 * time.Second
)

// The kinds of errors that a retry cannot overcome. Such an error's text is for the client.
var (
	ErrInvalid   = errors.New("invalid")
	ErrForbidden = errors.New("forbidden")
	ErrConflict  = errors.New("conflict") // an unknown key, or no room for a new one
)

type refusal struct {
	kind error
	text string
}

func (r refusal) Error() string { return r.text }
func (r refusal) Unwrap() error { return r.kind }

func refuse(kind error, format string, a ...any) error {
	return refusal{kind, fmt.Sprintf(format, a...)}
}

// request is the body of POST /questions.
type request struct {
	Session    string         `json:"session"`
	Key        string         `json:"key"`
	Agent      string         `json:"agent"`
	Data       members        `json:"data"`
	Capture    string         `json:"capture"`
	Attributes members        `json:"attributes"`
	From       jsontext.Value `json:"from"` // raw, because null must not let anybody answer
	TimeoutMS  int64          `json:"timeout_ms"`
	Taker      string         `json:"taker"`
	Binding    string         `json:"binding"` // stands for what Data does not show
	Repeatable bool           `json:"repeatable"`
	WaitMS     int64          `json:"wait_ms"`
}

type members = map[string]jsontext.Value

// The relay writes these itself, or leaves them out.
var (
	ownData       = []string{"expires_at", "for", "respond_via"}
	ownAttributes = append(strings.Fields("aep id type time source agent session seq epoch run step cause subject severity capture data"),
		aep.AttrKept, aep.AttrAsker, aep.AttrKey, aep.AttrBy, aep.AttrReason, aep.AttrNamed, aep.AttrFleet,
		aep.AttrOwner, aep.AttrHolder, aep.AttrExclusive, aep.AttrUnowned)
)

// call is a valid request.
type call struct {
	asked      *Record // as it would be stored if its key were new
	unbound    string  // its digest without the binding, as a first call without one has left it
	taker      string
	repeatable bool
	wait       time.Duration
}

func parseCall(fleet string, body []byte, now time.Time) (*call, error) {
	var q request
	// A misspelt "from" would let anybody answer.
	if err := json.Unmarshal(body, &q, json.RejectUnknownMembers(true)); err != nil {
		return nil, refuse(ErrInvalid, "the body is not a valid question: %.300v", err)
	}
	if err := q.check(); err != nil {
		return nil, err
	}
	from, err := parseFrom(q.From)
	if err != nil {
		return nil, err
	}
	r := &Record{
		Fleet: fleet, ID: idOf(fleet, q.Session, q.Key), Version: formatVersion, State: Open,
		Session: q.Session, Key: q.Key, Nonce: rand.Text(), Agent: q.Agent, Capture: cmp.Or(q.Capture, "full"),
		Attributes: without(q.Attributes, ownAttributes), From: from, Data: without(q.Data, ownData),
		Asked: storedTime(now), NextSeq: requestedSeq + 1,
	}
	r.Expires = r.Asked.Add(cmp.Or(time.Duration(q.TimeoutMS)*time.Millisecond, defaultTimeout))
	asked, err := r.question()
	if err != nil {
		return nil, err
	}
	r.room = roomFor(asked)
	if r.Digest, err = aep.DigestOf(r.Data); err != nil {
		return nil, err
	}
	c := &call{
		asked: r, unbound: r.Digest,
		taker: hashOf(q.Taker), repeatable: q.Repeatable, wait: time.Duration(q.WaitMS) * time.Millisecond,
	}
	if q.Binding != "" { // within the digest, so that 1.13 neither drops nor ignores it
		r.Digest = hashOf(c.unbound, q.Binding)
	}
	return c, nil
}

func (q *request) check() error {
	level, isLevel := aep.ParseLevel(cmp.Or(q.Capture, "full"))
	switch {
	case q.Session == "":
		return refuse(ErrInvalid, "session must name the asking session")
	case !isName(q.Key), !isName(q.Taker), !isName(q.Agent):
		return refuse(ErrInvalid, "key, taker and agent must each have 1 to %d bytes (fixed limit)", maxNameBytes)
	case !isLevel || level == aep.LevelNone:
		return refuse(ErrInvalid, "a question's capture must be metadata, redacted or full")
	case q.TimeoutMS < 0 || q.TimeoutMS > maxTimeout.Milliseconds():
		return refuse(ErrInvalid, "the timeout of a kept question must be positive, and at most 90 days (fixed limit)")
	case q.WaitMS < 0 || q.WaitMS > maxWait.Milliseconds():
		return refuse(ErrInvalid, "wait_ms must be from 0 to %d (fixed limit)", maxWait.Milliseconds())
	}
	return nil
}

func isName(s string) bool { return s != "" && len(s) <= maxNameBytes }

func parseFrom(raw jsontext.Value) (from []string, _ error) {
	if raw == nil {
		return nil, nil
	}
	isInexact := func(name string) bool { return !isName(name) || name == "*" }
	if json.Unmarshal(raw, &from) != nil || len(from) == 0 || len(from) > maxFrom || slices.ContainsFunc(from, isInexact) {
		return nil, refuse(ErrInvalid, "from must list 1 to %d exact names (fixed limit); leave it out to let anybody answer", maxFrom)
	}
	return from, nil
}

// without removes some members, and returns the others as an object.
func without(all members, names []string) jsontext.Value {
	for _, name := range names {
		delete(all, name)
	}
	return encode(all)
}

// question returns what decides which answers count. It lacks the published event.
func (r *Record) question() (*aep.Asked, error) {
	var data struct {
		Kind    string `json:"kind"`
		Prompt  string `json:"prompt"`
		Options []struct {
			ID string `json:"id"`
		} `json:"options"`
	}
	if json.Unmarshal(r.Data, &data) != nil || data.Kind == "" || data.Prompt == "" {
		return nil, refuse(ErrInvalid, "data needs a kind and a prompt, which are strings, and its options must be objects")
	}
	q := &aep.Asked{Kind: data.Kind, Refusal: optionDeny, From: r.From}
	for _, option := range data.Options {
		if !isName(option.ID) {
			return nil, refuse(ErrInvalid, "each option needs an id of 1 to %d bytes (fixed limit)", maxNameBytes)
		}
		q.Options = append(q.Options, option.ID)
	}
	if data.Kind != "form" {
		return q, nil
	}
	var err error
	if q.Form, err = form.Parse(r.Data); err != nil {
		return nil, refuse(ErrInvalid, "the relay keeps only a form that it can check: %v", err)
	}
	if !slices.Equal(slices.Sorted(slices.Values(q.Options)), []string{optionAllow, optionDeny}) {
		return nil, refuse(ErrInvalid, "a kept form needs the options allow and deny, and no other")
	}
	return q, nil
}
