package aep

import (
	"testing"
)

// Covers R3300.
func TestTheMemberDecidesBeforeThePhrases(t *testing.T) {
	f := func(code, detail string, want bool) {
		t.Helper()
		if IsTemporary(code, detail, nil) != want {
			t.Errorf("%s, %q: want %v without the member", code, detail, want)
		}
		if IsTemporary(code, detail, new(!want)) == want {
			t.Errorf("%s, %q: the member is ignored", code, detail)
		}
	}
	f(CodeUnavailable, "", true)
	f(CodeUnconfirmed, "", true)
	f(CodeLimitExceeded, "the limit is 5 per second", true)
	f(CodeLimitExceeded, "more than 64 commands are waiting", true)
	f(CodeLimitExceeded, "filter is larger than 65536 bytes", false)
	f(CodeLimitExceeded, "", false)
	f(CodeAmbiguous, "more than one connection claims this session", true)
	f(CodeAmbiguous, "more than one fleet holds this session", false)
	f(CodeNoRoute, "", false)
	f(CodeInvalidEvent, "per second", false)
}
