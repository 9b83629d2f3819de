package aep

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/exactjson"
	"github.com/sluice-relay/sluice/codec/form"
)

// The errors of [Asked.Check] that have an AttrReason; see [RejectionOf].
var (
	// ErrNotAsked means that the sender is not among Asked.From. Their names follow its text.
	ErrNotAsked = errors.New("the question is only for")
	// ErrQuestionDiffers means that an answer's MemberDigests do not show that it is
	// for the question that was asked.
	ErrQuestionDiffers = errors.New("the answer is not for the question that the agent asked")
	// ErrDigestMissing means that an answer has no MemberDigests, so nothing shows which
	// text its sender has read.
	ErrDigestMissing = errors.New(`the answer has no digest of its question; answer on Sluice's board or with "sluice control respond"`)
	// ErrTextWithheld means that the sender's ceiling has kept the question's text from her.
	ErrTextWithheld = errors.New("your capture ceiling hides the question's text; " +
		"you need a higher ceiling, or the asker must publish at a lower capture level")
)

// ErrAllowWithText rejects a yes that comes with a text. The text may be a condition,
// such as "only 80", which nothing would enforce (R4965).
var ErrAllowWithText = errors.New("an Allow takes no text; allow without one, or deny and say what to change")

// RejectionOf returns the data.reason and the AttrReason, which may be empty, of the
// control.rejected for an error of [Asked.Check].
func RejectionOf(err error) (reason, attribute string) {
	switch {
	case errors.Is(err, ErrNotAsked):
		return "unauthorized", ReasonNotAsked
	case errors.Is(err, ErrQuestionDiffers):
		return "invalid", ReasonQuestionDiffers
	case errors.Is(err, ErrDigestMissing):
		return "invalid", ReasonDigestMissing
	case errors.Is(err, ErrTextWithheld):
		return "invalid", ReasonTextWithheld
	}
	return "invalid", ""
}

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
// The caller checks the answer to any other form against its fields.
//
// The sender is the grant that the relay has named, or "". The ceiling is the sender's, if the
// caller knows it. The one that the command states applies too. The command is borrowed until return.
func (q *Asked) Check(command []byte, sender string, ceiling Ceiling) (Answer, error) {
	if err := q.checkSender(sender); err != nil {
		return Answer{}, err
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
	stated, err := statedCeiling(sent.Data.Ceiling)
	if err != nil {
		return Answer{}, err
	}
	isWithheld := stated.Hides(q.level) || ceiling.Hides(q.level)
	if err := q.checkShown(sent.Data.Digests, isWithheld); err != nil {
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

// checkSender compares names exactly. An adapter's grant is not its person's, because an agent can use it.
func (q *Asked) checkSender(grant string) error {
	people := strings.Join(q.From, " or ")
	switch {
	case len(q.From) == 0:
		return nil
	case grant == "":
		return fmt.Errorf("%w %s, and the relay did not say who answered; upgrade the relay", ErrNotAsked, people)
	case !slices.Contains(q.From, grant):
		return fmt.Errorf("%w %s, and you answered as %s; you can still stop the session", ErrNotAsked, people, grant)
	}
	return nil
}

func (q *Asked) refuses(option string) bool { return option != "" && option == q.Refusal }

// statedCeiling parses the raw value of MemberCeiling, which is empty if the member is absent.
func statedCeiling(member []byte) (stated Ceiling, err error) {
	if len(member) == 0 {
		return stated, nil
	}
	var name string
	_ = json.Unmarshal(member, &name) // another type is no level
	limit, ok := ParseLevel(name)
	if !ok {
		return stated, fmt.Errorf("data.%s must be none, metadata, redacted or full", MemberCeiling)
	}
	return CeilingAt(limit), nil
}

// checkShown fails unless the raw value of MemberDigests shows that the sender has read the
// published text. For a reader who was not sent that text, another digest is no sign of a forgery.
func (q *Asked) checkShown(member []byte, isWithheld bool) error {
	var digests []string
	isList := json.Unmarshal(member, &digests) == nil && len(digests) > 0 && len(digests) <= MaxDigests
	isForeign := func(d string) bool { return !slices.Contains(q.digests, d) }
	switch {
	case isList && !slices.ContainsFunc(digests, isForeign):
		return nil
	case isWithheld:
		return ErrTextWithheld
	case len(member) == 0 && q.DigestOptional:
		return nil
	case len(member) == 0:
		return ErrDigestMissing
	case !isList:
		return fmt.Errorf("%w: data.%s must be an array of 1 to %d digests", ErrQuestionDiffers, MemberDigests, MaxDigests)
	}
	return fmt.Errorf("%w: another text was published under its id; answer in the agent's own window", ErrQuestionDiffers)
}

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
	named := slices.Index(names, a.Text)
	if named < 0 {
		named = slices.IndexFunc(names, func(id string) bool { return strings.EqualFold(id, a.Text) })
	}
	switch {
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
		return ErrAllowWithText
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
		return Answer{}, ErrAllowWithText
	}
	if err := q.Form.Check(a.Values); err != nil {
		return Answer{}, err
	}
	return a, nil
}
