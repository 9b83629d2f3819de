package hooks

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/outside"
)

func mappingFixture(t *testing.T, tool *Tool) payload {
	t.Helper()
	text := outside.Read(t, "aep/conformance/fixtures/mappings/"+tool.Name+".json")
	return decode[payload](t, text)
}

// checkFixture runs a tool's published table at the default capture levels.
func checkFixture(t *testing.T, tool *Tool) {
	fixture := mappingFixture(t, tool)
	cases := decode[map[string]payload](t, fixture["hooks"])
	cases["fallback"] = fixture.child("fallback")
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			r, want := newRig(t, tool), c.child("expected")
			result := r.post(c["input"])
			if len(want) == 0 || len(result.Events) == 0 {
				r.expect(result, want.text("type"))
				return
			}
			d, level := lastEvent(result), "metadata"
			if strings.HasPrefix(d.Type, "attention.") {
				level = "redacted"
			}
			if d.Type != want.text("type") || d.Subject != want.text("subject") {
				t.Errorf("got %s about %q, want %s", d.Type, d.Subject, c["expected"])
			}
			wantPinned(t, d, level, want["data"])
		})
	}
}

var description = regexp.MustCompile(` — [^"]*"`)

func wantPinned(t *testing.T, d Draft, level string, want []byte) {
	t.Helper()
	data := published(d, level)
	delete(data, "expires_at") // the fixtures have no clock
	delete(data, "command")    // an addition, which prompt_test.go covers
	delete(data, "diff")
	delete(data, "no_reason")   // R2111
	if data["kind"] == "form" { // R2110 and R2111 add to the annex
		delete(data, "options")
		data = decode[object](t, description.ReplaceAll(encode(data), []byte(`"`)))
	}
	pinned := decode[payload](t, want)
	delete(pinned, "args_digest") // R4820 leaves out both
	delete(pinned, "result_digest")
	wantJSON(t, data, string(encode(pinned)))
}

// R1400
func TestCodexFixture(t *testing.T) { checkFixture(t, codex) }

// R1400
func TestClaudeCodeFixture(t *testing.T) {
	fixture := mappingFixture(t, claudeCode)
	f := func(pin payload, hook, members, values, reply, recorded string) {
		t.Helper()
		r := newRig(t, claudeCode)
		asked := r.fire(hook, members)
		wantPinned(t, lastEvent(asked), "redacted", pin["expected_data"])
		wantPinned(t, lastEvent(asked), "metadata", pin["expected_data_metadata"])
		answered := r.answer(asked.Question, `{"values":`+values+`}`)
		wantJSON(t, r.output(answered), `{"hookEventName":"`+hook+`",`+reply+`}`)
		wantJSON(t, published(answered.Events[1], "metadata"), `{"by":"ann","via":"control","answer":{"values":`+recorded+`}}`)
	}
	pin := fixture.child("ask_user_question")
	f(pin, "PermissionRequest", `"tool_name":"AskUserQuestion","tool_input":`+string(pin["input"]),
		`{"1":"DuckDB","2":["1","2"]}`,
		`"decision":{"behavior":"allow","updatedInput":{"questions":`+string(pin.child("input")["questions"])+`,"answers":{
			"Which database should the new service use?":"DuckDB",
			"Which regions should we roll out to?":"us-east, eu-west"}}}`,
		`{"2":["1","2"]}`)

	pin = fixture.child("elicitation")
	const values = `{"environment":"staging","replicas":0,"reason":"urgent","confirm":false}`
	f(pin, "Elicitation", string(pin["input"][1:len(pin["input"])-1]), values,
		`"action":"accept","content":`+values, `{"environment":"staging","confirm":false}`)
}
