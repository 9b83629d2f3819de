package aep

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/codec/exactjson"
	"github.com/sluice-relay/sluice/codec/form"
)

const (
	optionAllow = "allow"
	optionDeny  = "deny"
	// maxVersions bounds the forms of a repeated question that an answer may be for.
	maxVersions = 8
)

// Asked is a question, as far as it decides which answers count. No digest matches it
// until [Asked.Published] is called.
type Asked struct {
	Kind    string   // data.kind
	Options []string // the IDs of data.options; without any, all but a form take free text
	// Form makes the question a permission whose Allow has values. It is nil for other forms.
	Form form.Fields
	// Refusal is the option that counts whatever its sender saw (R2541), or "". It need
	// not be among Options, because readers offer "deny" for any question in conflict.
	Refusal        string
	From           []string // the only grants that may answer; empty for all
	DigestOptional bool     // an answer may lack MemberDigests (R4810)

	digests []string
	level   Level
}

// Answer is the data.answer of a control.attention.respond.
type Answer struct {
	Option string                     `json:"option"`
	Text   string                     `json:"text"`
	Values map[string]json.RawMessage `json:"values"`
}

// Published records the attention.requested, which is borrowed until return. A repeat
// differs only in its expires_at, so an answer to any of the latest versions counts.
func (q *Asked) Published(event []byte) {
	e, err := parseEvent(event)
	if err != nil {
		return
	}
	q.level = e.ContentLevel()
	digest, err := DigestOf(memberOf(trimSpace(event), "data"))
	if err != nil { // it has no data
		return
	}
	q.digests = append(q.digests, digest)
	q.digests = q.digests[max(0, len(q.digests)-maxVersions):]
}

// Check returns the answer in a control.attention.respond, or why it does not count. A text
// that names an option comes back as that option. So do the values for a Form, as "allow".
// The caller checks the answer to any other form against its fields. [approval.RejectionOf] classifies the error.
//
// The sender is the grant that the relay has named, or "". The ceiling is the sender's, if the
// caller knows it. The one that the command states applies too. The command is borrowed until return.
func (q *Asked) Check(command []byte, sender string, ceiling Ceiling) (Answer, error) {
	switch err := approval.CheckSender(q.From, sender); {
	case err != nil && sender == "":
		return Answer{}, fmt.Errorf("%w, and the relay did not say who answered; upgrade the relay", err)
	case err != nil:
		return Answer{}, fmt.Errorf("%w, and you answered as %s; you can still stop the session", err, sender)
	}
	var sent struct {
		Data struct {
			Answer  Answer          `json:"answer"`
			Digests json.RawMessage `json:"sluicedigests"`
			Ceiling json.RawMessage `json:"sluiceceiling"`
		} `json:"data"`
	}
	err := exactjson.UnmarshalUnique(command, &sent)
	if errors.Is(err, exactjson.ErrRepeated) {
		return Answer{}, err
	}
	if err != nil {
		return Answer{}, errors.New("data.answer must be an object, with strings as option and text, and an object as values")
	}
	a := sent.Data.Answer
	a.Text = strings.TrimSpace(a.Text)
	// A refusal is safe whatever its sender saw, and a forged text must not prevent it (R2541).
	if q.refuses(a.Option) && len(a.Values) == 0 {
		return a, nil
	}
	published := approval.Published{Digests: q.digests, Level: q.level.String(), IsWithheld: ceiling.Hides(q.level), DigestOptional: q.DigestOptional}
	switch err := published.CheckShown(sent.Data.Digests, sent.Data.Ceiling); {
	case errors.Is(err, approval.ErrQuestionDiffers):
		return Answer{}, fmt.Errorf("%w; answer in the agent's own window", err)
	case err != nil:
		return Answer{}, err
	}
	if q.Form != nil {
		return q.checkForm(a)
	}
	if q.Kind == "form" {
		return a, nil
	}
	a = q.interpret(a)
	if err := q.checkFit(a); err != nil {
		return Answer{}, err
	}
	return a, nil
}

func (q *Asked) refuses(option string) bool { return option != "" && option == q.Refusal }

// interpret selects the option that a text names. Any other text denies a permission (AEP-0008).
func (q *Asked) interpret(a Answer) Answer {
	if a.Option != "" || a.Text == "" {
		return a
	}
	isPermission := q.Form != nil || (q.Kind == "permission" && slices.Contains(q.Options, optionAllow))
	names := q.Options
	switch {
	case isPermission: // no text selects a wider grant
		names = []string{optionAllow, optionDeny}
	case len(q.Options) == 0:
		names = []string{q.Refusal}
	}
	switch named := approval.Named(names, a.Text); {
	case named >= 0:
		a.Option = names[named]
		a.Text = ""
	case isPermission:
		a.Option = optionDeny
	}
	return a
}

func (q *Asked) checkFit(a Answer) error {
	isOffered := slices.Contains(q.Options, a.Option)
	allows := a.Option == optionAllow || q.Kind == "permission"
	switch {
	case len(a.Values) > 0:
		return errors.New("the question takes no values")
	case q.refuses(a.Option):
		return nil
	case isOffered && allows && a.Text != "":
		return approval.ErrAllowWithText
	case isOffered:
		return nil
	case len(q.Options) > 0:
		return errors.New("answer with one of the question's options")
	case a.Option != "" || a.Text == "":
		return errors.New("answer with text")
	}
	return nil
}

// checkForm returns an Allow with fitting values, or a Deny without any (R5091).
func (q *Asked) checkForm(a Answer) (Answer, error) {
	if a.Option == "" && (len(a.Values) > 0 || a.Text == "") {
		a.Option = optionAllow
	}
	a = q.interpret(a)
	switch {
	case a.Option == optionDeny && len(a.Values) > 0:
		return Answer{}, errors.New("a Deny takes no values")
	case a.Option == optionDeny:
		return a, nil
	case a.Option != optionAllow:
		return Answer{}, errors.New("answer with values for the fields, or with the option deny")
	case a.Text != "":
		return Answer{}, approval.ErrAllowWithText
	}
	if err := q.Form.Check(a.Values); err != nil {
		return Answer{}, err
	}
	return a, nil
}
