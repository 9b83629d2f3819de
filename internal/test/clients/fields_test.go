package clients

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// refund is a question with a field of each type. Its numbers are easy to find in a text.
var refund = object{"labels": object{"allow": "Pay <é>"}, "fields": []object{
	{"id": "euros", "type": "number", "label": "Euros", "default": 119.875, "min": 0, "max": 120},
	{"id": "note", "type": "string", "default": "secret <default>"},
	{"id": "notify", "type": "boolean", "default": false},
}}

const refundValues = `{"euros":80.625,"note":" secret <value>","notify":false}`

// wantValues checks that a call returns Alice's Allow with these values.
func (c call) wantValues(want string) {
	c.t.Helper()
	c.wantAnswer(allowedByAlice)
	wantJSON(c.t, "the answer", decode[struct{ Values json.RawMessage }](c.t, c.result()).Values, want)
}

// askEither asks in a session, with its name as the key if isKept, and returns once the relay has the question.
func (m *team) askEither(d *driver, isKept bool, session string, options object) (call, event) {
	m.t.Helper()
	if isKept {
		return d.askKept(session, options), m.kept(session)
	}
	return m.ask(d, session, options)
}

// Covers R5103, R5104.
func TestOnlyFittingValuesAllow(t *testing.T) {
	with := func(old, other string) string {
		return `{"values":` + strings.Replace(refundValues, old, other, 1) + `}`
	}
	unfitting := []string{
		`{}`,
		allowOption,
		`{"text":"allow"}`,
		`{"values":[]}`,
		`{"option":"deny","values":` + refundValues + `}`,
		`{"option":"maybe","values":` + refundValues + `}`,
		`{"option":"allow","text":"if you must","values":` + refundValues + `}`,
		with("80.625", "120.625"),
		with("80.625", "-0.625"),
		with("80.625", `"80.625"`),
		with("80.625", "true"),
		with("80.625", "null"),
		with(`"euros":80.625,`, ""),
		with(`"euros"`, `"secret":1,"euros"`),
		with("false", "0"),
		with(" secret <value>", ` \n`),
		with(" secret <value>", strings.Repeat("é", 2049)),
	}
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		for name, isKept := range map[string]bool{"live": false, "kept": true} {
			asking, question := team.askEither(alice, isKept, name, refund)
			data := decode[map[string]json.RawMessage](t, question.Data)
			wantJSON(t, "the kind", data["kind"], `"form"`)
			wantJSON(t, "the options", data["options"], `[{"id":"allow","label":"Pay <é>"},{"id":"deny","label":"Deny"}]`)
			wantJSON(t, "the context", data["context"], `{"defaults":{"euros":119.875,"note":"secret <default>","notify":false}}`)
			wantJSON(t, "the fields", data["fields"], `[{"id":"euros","type":"number","label":"Euros","min":0,"max":120,"required":true},
				{"id":"note","type":"string","label":"note","required":true},{"id":"notify","type":"boolean","label":"notify","required":true}]`)

			p := team.dial(machine.people["alice"].Token, question.Session)
			for _, given := range unfitting {
				ack := p.answer(question, given)
				wantRejection(t, given, ack, "invalid", "")
				wantNone(t, ack.Data, "secret", "119.875", "0.625")
			}
			fitting := `{"values":` + refundValues + `}`
			_, lowered := digests(t, question)
			wantRejection(t, "values without a digest", p.respond(question, `{"answer":`+fitting+`}`), "invalid", "digest-missing")
			wantRejection(t, "values for a hidden form", p.respond(question, `{"answer":`+fitting+`,"sluicedigests":["`+lowered+`"],"sluiceceiling":"metadata"}`), "invalid", "text-withheld")
			wantAccepted(t, p.answer(question, fitting))
			asking.wantValues(refundValues)
			answered := decode[map[string]json.RawMessage](t, team.await(question.Session, "attention.answered").Data)
			wantJSON(t, "attention.answered", answered["answer"], `{"option":"allow","values":`+refundValues+`}`)
			team.wantHiddenAtMetadata(question.Session)

			const atBounds = `{"euros":120,"note":"x","notify":true}`
			asking, question = team.askEither(alice, isKept, name+"-bounds", refund)
			team.dial(machine.people["alice"].Token, question.Session).answer(question, `{"option":"allow","values":`+atBounds+`}`)
			asking.wantValues(atBounds)

			asking, question = team.askEither(alice, isKept, name+"-denied", refund)
			team.dial(machine.people["alice"].Token, question.Session).answer(question, `{"text":"too much"}`)
			asking.wantAnswer(answer{Option: "deny", Text: "too much", By: "alice"})
			if values := decode[object](t, asking.result())["values"]; values != nil {
				t.Errorf("a Deny has the values %v", values)
			}
		}
	})
}

// wantHiddenAtMetadata checks that a reader with that ceiling gets a form and its answer, but no default
// and no string. An answer's numbers and booleans are metadata (R251).
func (m *team) wantHiddenAtMetadata(session string) {
	m.t.Helper()
	query := url.Values{"cursor": {"start"}, "live": {"0"}, "capture": {"metadata"}, "filter": {`{"session":"` + session + `"}`}}
	r, err := relaytest.Get(m.plain, relaytest.WithToken("/stream?"+query.Encode(), machine.operator), poll.Patience)
	must(m.t, err)
	if text := string(r.Body); !strings.Contains(text, `"euros"`) || !strings.Contains(text, "attention.answered") {
		m.t.Errorf("the reader lacks the form or its answer: %s", text)
	}
	wantNone(m.t, r.Body, "secret", "119.875")
}

func wantNone(t *testing.T, text []byte, contents ...string) {
	t.Helper()
	for _, content := range contents {
		if strings.Contains(string(text), content) {
			t.Errorf("%q is in %s", content, text)
		}
	}
}

// Covers R5103, R5104.
func TestFieldsAndLabelsAreChecked(t *testing.T) {
	number := object{"id": "n", "type": "number"}
	field := func(members object) object {
		f := maps.Clone(number)
		maps.Copy(f, members)
		return object{"fields": []object{f}}
	}
	var many []object
	for id := range strings.SplitSeq("abcdefghijklmnopq", "") {
		many = append(many, object{"id": id, "type": "string"})
	}
	bad := []object{
		{"fields": []object{}},
		{"fields": many},
		{"fields": []object{number, number}},
		{"fields": []object{number}, "text": true},
		{"fields": []object{number}, "options": []string{"a"}},
		field(object{"id": ""}),
		field(object{"type": "date"}),
		field(object{"type": "string", "max": 1}),
		field(object{"min": 2, "max": 1}),
		field(object{"default": 2, "max": 1}),
		field(object{"default": "1"}),
		{"labels": object{"pay": "Pay"}},
		{"labels": object{"allow": ""}},
		{"labels": object{"allow": "Pay"}, "options": []string{"a"}},
		{"labels": object{"deny": "No"}, "text": true},
	}
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		for _, options := range bad {
			alice.askKept("k", noWait, options).fails("usage")
		}
		asking, question := team.ask(alice, "s", object{"options": []string{"eu", "us"}, "labels": object{"us": "America"}})
		wantJSON(t, "the options", decode[map[string]json.RawMessage](t, question.Data)["options"], `[{"id":"eu","label":"eu"},{"id":"us","label":"America"}]`)
		team.dial(machine.people["alice"].Token, "s").answer(question, `{"option":"us"}`)
		asking.wantAnswer(answer{Option: "us", By: "alice"})
	})
}

// Covers R5103.
func TestAKeptFormIsTheSameInEveryLanguage(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		other := otherLanguage(t, team.client)
		team.start()
		asker := team.join("alice", nil)
		team.command = other
		taker := team.join("alice", nil)
		for key, c := range map[string]struct {
			options object
			values  string
		}{
			"defaults": {refund, refundValues},
			"plain":    {object{"fields": []object{{"id": "größe", "type": "number", "min": 1e-7}}}, `{"größe":2}`},
		} {
			asker.askKept(key, c.options, noWait).fails("pending")
			team.decide(key, `{"values":`+c.values+`}`)
			taker.askKept(key, object{"fields": []object{{"id": "euros", "type": "number"}}}).fails("refused/differs")
			taker.askKept(key, c.options).wantValues(c.values)
		}
	})
}

// otherLanguage returns the command of another client's driver.
func otherLanguage(t *testing.T, client string) []string {
	next := slices.IndexFunc(languages, func(l language) bool { return l.name == client }) + 2 // node and bun are one client
	return languages[next%len(languages)].command(t)
}
