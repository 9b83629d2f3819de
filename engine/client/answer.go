package client

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/approval"
)

const (
	// An answer over maxCopyBytes may not fit into attention.answered, which then
	// has only the first cutCopyRunes of its text.
	maxCopyBytes = 800 << 10
	cutCopyRunes = 65_536
)

// answerLocked applies or rejects an answer (R2761), and returns the acknowledgement.
// Unique says that the command repeats no member's name.
func (q *question) answerLocked(command *Command, unique bool) (ack []byte) {
	reject := func(err error) []byte {
		reason, attribute := approval.RejectionOf(err)
		return command.rejectLocked(reason, err.Error(), Attributes{}.with("sluicereason", attribute))
	}
	if err := approval.CheckSender(q.From, command.By); err != nil {
		return reject(err)
	}
	if !unique {
		return reject(errors.New("the command repeats a member's name"))
	}
	answer, err := q.answerIn(value(command.Event.Raw))
	if err != nil {
		return reject(err)
	}
	ack = command.acceptLocked()
	given := object{}
	if answer.Option != "" {
		given["option"] = answer.Option
	}
	if answer.Text != "" {
		given["text"] = answer.Text
	}
	if answer.Values != nil {
		given["values"] = answer.Values
	}
	if len(encode(answer.Text)) > maxCopyBytes {
		given["text"] = fmt.Sprintf("%.*s…", cutCopyRunes, answer.Text)
	}
	capture := q.Capture
	if answer.Text != "" || answer.Values != nil {
		capture = "full" // the asker has vouched only for its own text
	}
	by := cmp.Or(command.By, fmt.Sprintf("%.256s", command.Event.Agent))
	q.session.reactLocked("attention.answered", object{"answer": given, "by": by, "via": "control"},
		Attributes{"subject": q.id, "capture": capture}.with("run", q.Run), command)
	answer.By = command.By
	answer, err = answer.among(q.Options, by)
	q.resolveLocked("answered", command, answer, err)
	return ack
}

// among returns the answer, unless it has an option that was not offered, which the caller
// does not expect. Readers offer only "deny" for a question in conflict (R2506).
func (a Answer) among(options []string, by string) (Answer, error) {
	if a.Option != "" && !slices.Contains(options, a.Option) {
		return Answer{}, failure(KindCancelled, "", "%s has declined to answer", by)
	}
	return a, nil
}

// answerIn returns the answer in a command, if it has one reading and fits the question.
func (q *question) answerIn(command value) (Answer, error) {
	data := command.get("data")
	given := data.get("answer")
	if hasTwoSpellings(command, "data") || hasTwoSpellings(data, "answer", "sluicedigests", "sluiceceiling") ||
		hasTwoSpellings(given, "option", "text", "values") {
		return Answer{}, errors.New("the command has a member in two spellings")
	}
	for _, member := range []value{given.get("option"), given.get("text")} {
		if member != nil && !member.isString() {
			return Answer{}, errors.New("an answer's option and text must be strings")
		}
	}
	a := Answer{Option: given.text("option"), Text: strings.TrimSpace(given.text("text"))}
	var values object
	member := given.get("values")
	hasValues := member != nil && (json.Unmarshal(member, &values) != nil || len(values) > 0)
	// A refusal is safe whatever its sender saw, and a forged text must not prevent it (R2541).
	if a.Option != "deny" || hasValues {
		published := approval.Published{Digests: []string{q.digest}, Level: q.Capture, DigestOptional: q.DigestOptional}
		switch err := published.CheckShown(data.get("sluicedigests"), data.get("sluiceceiling")); {
		case errors.Is(err, approval.ErrDigestMissing):
			return Answer{}, fmt.Errorf("%w, pass the question to a client's command, or ask with DigestOptional", err)
		case err != nil:
			return Answer{}, err
		}
	}
	if q.fields != nil && a.Option == "" && (hasValues || a.Text == "") {
		a.Option = "allow"
	}
	a, err := q.interpret(a)
	if err != nil {
		return Answer{}, err
	}
	return a.withValues(q.fields, member)
}

func hasTwoSpellings(v value, names ...string) bool {
	for _, wanted := range names {
		count := 0
		for name := range v.members() {
			if strings.EqualFold(string(name), wanted) {
				count++
			}
		}
		if count > 1 {
			return true
		}
	}
	return false
}

// interpret maps an answer to the question's options.
func (q *question) interpret(a Answer) (Answer, error) {
	if a.Option == "" && a.Text != "" {
		switch named := approval.Named(q.Options, a.Text); {
		case named >= 0:
			a = Answer{Option: q.Options[named]}
		case q.kind == "permission", q.kind == "form":
			a.Option = "deny"
		case q.Text && strings.EqualFold(a.Text, "deny"):
			a = Answer{Option: "deny"}
		case q.Text:
			return a, nil
		}
	}
	a.Allowed = a.Option == "allow"
	switch {
	case a.Allowed && a.Text != "":
		return Answer{}, approval.ErrAllowWithText
	case a.Option == "deny", slices.Contains(q.Options, a.Option):
		return a, nil
	case q.Text:
		return Answer{}, errors.New("answer with text")
	}
	return Answer{}, errors.New("answer with one of the question's options")
}
