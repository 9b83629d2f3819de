package hooks

import "testing"

func TestFailureNamesTheAPIError(t *testing.T) {
	f := func(message, level, want string) {
		t.Helper()
		r := newRig(t, claudeCode)
		r.fire("UserPromptSubmit", `"prompt":"go"`)
		failed := r.expect(r.fire("StopFailure", `"error":"unknown","last_assistant_message":"`+message+`"`), "run.failed")
		wantJSON(t, published(failed, level), `{"reason":"unknown"`+want+`}`)
	}
	f("API Error: 400 private", "metadata", `,"error":{"type":"api_error_400"}`)
	f("API Error: no connection", "redacted", `,"error":{"type":"api_error","message":"API Error: no connection"}`)
	f("private", "redacted", "")
}
