package hooks

import "testing"

// R2120
func TestFailureNamesTheAPIError(t *testing.T) {
	f := func(message, level, want string) {
		t.Helper()
		r := newRig(t, claudeCode)
		r.fire("UserPromptSubmit", `"prompt":"go"`)
		failed := r.expect(r.fire("StopFailure", `"error":"unknown","last_assistant_message":"`+message+`"`), "run.failed")
		wantJSON(t, published(failed, level), want)
	}
	f("API Error: 400 private", "metadata", `{"reason":"invalid_request","error":{"type":"api_error_400"}}`)
	f("API Error: no connection", "redacted", `{"reason":"api_error","error":{"type":"api_error","message":"API Error: no connection"}}`)
	f("No credit", "redacted", `{"reason":"unknown","error":{"message":"No credit"}}`)
	f("No credit", "metadata", `{"reason":"unknown","error":{}}`)
}
