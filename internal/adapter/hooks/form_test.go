package hooks

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// askWithPreviews asks a question that has a choice for each preview.
func (r *rig) askWithPreviews(previews ...string) Result {
	var options []object
	for _, preview := range previews {
		options = append(options, object{"label": "Café", "description": "Small", "preview": preview})
	}
	input := encode(object{"questions": []object{{"question": "How?", "options": options}}})
	return r.fire("PermissionRequest", callOf("AskUserQuestion", string(input)))
}

// choiceIn returns a choice of a published form's first field.
func choiceIn(data object, i int) aep.Choice {
	return aep.ReadChoice(data["fields"].([]any)[0].(object)["choices"].([]any)[i].(object))
}

// R3061
func TestPreviewsLeaveOnlyAsContent(t *testing.T) {
	const code = "connect()\n\nPASSWORD=hunter22"
	f := func(capture, level string, want aep.Choice) {
		t.Helper()
		r := newContentRig(t, claudeCode, capture)
		asked := r.askWithPreviews(code, "")
		data := published(lastEvent(asked), level)
		if choiceIn(data, 0) != want || choiceIn(data, 1).PreviewWithheld || data["previews"] != nil {
			t.Errorf("%s, %s: %s", capture, level, encode(data))
		}
		event := encode(object{
			"aep": "0.1", "id": "q", "type": "attention.requested", "time": "2026-01-01T00:00:00Z",
			"source": "urn:test", "agent": "a", "session": "s", "seq": 0, "capture": level, "data": data,
		})
		if lowered, err := aep.Downlevel(nil, event, aep.LevelMetadata); err != nil || strings.Contains(string(lowered), "connect") {
			t.Errorf("a ceiling leaves %s, %v", lowered, err)
		}
		if reply := string(r.answer(asked.Question, `{"option":"1"}`).Replies[0].Body); !strings.Contains(reply, `"How?":"Café"`) {
			t.Errorf("the reply is %s", reply)
		}
	}
	f("full", "full", aep.Choice{Label: "Café — Small", Preview: code})
	f("redacted", "redacted", aep.Choice{Label: "Café — Small", Preview: "connect()\n\nPASSWORD=[REDACTED:secret]"})
	f("metadata", "full", aep.Choice{Label: "Café — Small", PreviewWithheld: true})
	f("full", "metadata", aep.Choice{Label: "1", PreviewWithheld: true})
}

// R3061
func TestPreviewsShareTheRoomOfAnOpenQuestion(t *testing.T) {
	long := strings.Repeat("<é> ", 40_000)
	asked := newContentRig(t, claudeCode, "full").askWithPreviews(long, long, "short")
	for _, level := range []string{"redacted", "full"} {
		data := published(lastEvent(asked), level)
		if size := len(encode(data)); size > 60<<10 || choiceIn(data, 2).Preview != "short" {
			t.Errorf("%s: %d bytes, and the last choice is %+v", level, size, choiceIn(data, 2))
		}
		for i := range 2 {
			if text := choiceIn(data, i).Preview; !strings.HasSuffix(text, "[TRUNCATED]") || len(encode(text)) < 23<<10 {
				t.Errorf("%s: preview %d has %d bytes, or no mark", level, i, len(text))
			}
		}
	}
}

// R3062
func TestQuestionsHaveWhatTheirDialogsShow(t *testing.T) {
	f := func(result Result, want string) {
		t.Helper()
		if got := string(encode(result.Events)); !strings.Contains(got, want) {
			t.Errorf("no %s in %s", want, got)
		}
	}
	r := newRig(t, claudeCode)
	elicit := func(property string) Result {
		return r.fire("Elicitation", `"requested_schema":{"properties":{"a":`+property+`}}`)
	}
	f(elicit(`{"type":"boolean","default":false}`), `"a — Suggested: No"`)
	f(elicit(`{"type":"integer","default":30000000}`), `"a — Suggested: 30000000"`)
	f(elicit(`{"enum":["eu"],"enumNames":["Europe"],"default":"eu"}`), `"a — Suggested: Europe"`)
	f(elicit(`{"type":"string","default":"hunter"}`), `"label":"a"`)
	f(r.fire("PermissionRequest", callOf("WebFetch", `{"url":"https://a.example","prompt":"Find the price"}`)), "a.example (Find the price)")

	f(newRig(t, openCode).bus("question.asked", `"id":"q","questions":[{"multiple":true,"options":[{"label":"A"}]}]`), `"multi":true`)

	r = newRig(t, geminiCLI)
	dialog := func(details string) Result {
		return r.fire("Notification", `"notification_type":"ToolPermission","details":{`+details+`}`)
	}
	r.fire("BeforeTool", callOf("ask_user", `{`+whichStore+`}`))
	r.fire("BeforeTool", callOf("ask_user", `{"questions":[{"question":"Sure?","type":"yesno","placeholder":"Or say why not"}]}`))
	r.shown(dialog(`"type":"ask_user"`), "form", "Which store?")
	f(dialog(`"type":"ask_user"`), `"type":"boolean","label":"Sure? — Or say why not"`)
	f(dialog(`"type":"info","urls":["https://a.example"],"prompt":"Find the price"`), "a.example (Find the price)")
}

// Covers R1734.
func TestOnlyTheToolGetsWhatIsTypedIntoAnMCPForm(t *testing.T) {
	r := newContentRig(t, claudeCode, "full")
	const values = `{"word":"tangerine","pin":4711,"n":0,"region":"eu","sure":true}`
	asked := r.fire("Elicitation", `"requested_schema":{"properties":{
		"word":{"type":"string"},"note":{"type":"string"},"pin":{"type":"integer"},"n":{"type":"number"},"unused":{"type":"number"},
		"region":{"enum":["eu"]},"sure":{"type":"boolean"}}}`)
	answered := r.answer(asked.Question, `{"values":`+values+`}`)
	wantJSON(t, r.output(answered)["content"], values)
	for _, level := range []string{"redacted", "full"} {
		wantJSON(t, published(answered.Events[1], level)["answer"],
			`{"values":{"word":"[filled in]","pin":"[filled in]","n":"[filled in]","region":"eu","sure":true}}`)
	}
	wantJSON(t, published(answered.Events[1], "metadata")["answer"], `{"values":{"region":"eu","sure":true}}`)

	asked = r.fire("Elicitation", `"requested_schema":{"properties":{"pin":{"type":"integer"}}}`)
	answered = r.answer(asked.Question, `{"text":"4711"}`)
	wantJSON(t, r.output(answered)["content"], `{"pin":4711}`)
	wantJSON(t, published(answered.Events[1], "full")["answer"], `{"values":{"pin":"[filled in]"}}`)

	asked = r.fire("Elicitation", `"requested_schema":{"properties":{"word":{"type":"string"}}}`)
	answered = r.answer(asked.Question, `{"text":"tangerine"}`)
	wantJSON(t, r.output(answered)["content"], `{"word":"tangerine"}`)
	wantJSON(t, published(answered.Events[1], "full")["answer"], `{"values":{"word":"[filled in]"}}`)

	asked = r.fire("PermissionRequest", callOf("AskUserQuestion", `{"questions":[{"question":"Which fruit?"}]}`))
	answered = r.answer(asked.Question, `{"text":"tangerine"}`)
	wantJSON(t, published(answered.Events[1], "full")["answer"], `{"values":{"1":"tangerine"}}`)
}
