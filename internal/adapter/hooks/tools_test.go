package hooks

import "testing"

func TestGeminiCLIFixture(t *testing.T) { checkFixture(t, geminiCLI) }

func TestQwenCodeFixture(t *testing.T) { checkFixture(t, qwenCode) }

func TestVSCodeFixture(t *testing.T) { checkFixture(t, vsCode) }

func TestGeminiCLIPairsCallsByInput(t *testing.T) {
	r := newRig(t, geminiCLI)
	first := lastEvent(r.fire("BeforeTool", `"tool_input":{"path":"a"}`))
	r.fire("BeforeTool", `"tool_input":{"path":"b"}`)
	ended := r.fire("AfterTool", `"tool_input":{"path":"a"},"tool_response":{"error":"gone"}`)
	if d := r.expect(ended, "tool.failed"); d.Cause != first.ID {
		t.Errorf("cause = %q, want %q", d.Cause, first.ID)
	}
}

// R1416
func TestQwenCodeToolResultsContinueTheRun(t *testing.T) {
	r := newRig(t, qwenCode)
	r.expect(r.fire("UserPromptSubmit", `"prompt":"a"`), "session.started run.started")
	r.expect(r.fire("UserPromptSubmit", `"prompt":"tool result"`), "")
	r.expect(r.fire("UserPromptSubmit", `"prompt":"b","submitted_prompt":"b"`), "run.cancelled run.started")
}

func TestVSCodeSessionNames(t *testing.T) {
	for text, want := range map[string]string{
		`{"hookEventName":"SessionStart","sessionId":"s"}`: "s",
		`{"hook_event_name":"SessionStart"}`:               "unknown",
	} {
		r := newRig(t, vsCode)
		if d := r.expect(r.post([]byte(text)), "session.started"); d.Session != want {
			t.Errorf("%s: session = %q", text, d.Session)
		}
	}
}
