//go:build linux

package adapter

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// R2043
func TestLargestSecretsFitIntoAHook(t *testing.T) {
	r := newRig(t).withRelay(testToken)
	for i := range maxHookSecrets + 1 {
		r.cfg.SecretVariables += fmt.Sprintf("NAME%d,", i)
	}
	r.cfg.QuestionTimeout, r.cfg.Getenv = 0, func(string) string { return "" }
	value := func(name string) string { return name + "\n" + strings.Repeat("é", maxSecretBytes) }
	secrets := r.start().Secrets(value)
	_, err := r.HookFrom(t.Context(), r.origin, testTool, payload("PermissionRequest", "deploy "+value("NAME10")), secrets...)
	must(t, err)
	if event := r.expect("attention.requested", "deploy [REDACTED:secret]"); strings.Contains(event, "é") {
		t.Errorf("part of the value is in %s", event)
	}
	for _, beyond := range [][]string{{value("long")}, slices.Repeat([]string{"many"}, maxHookSecrets+1)} {
		if _, err := r.HookFrom(t.Context(), r.origin, testTool, payload("Stop", ""), beyond...); err == nil || err.Error() != errMalformedSecret.Error() {
			t.Errorf("%d values: %v", len(beyond), err)
		}
	}
}

// R2044
func TestSecretThatNoHookBringsIsForgottenFirst(t *testing.T) {
	r := newRedactor(Config{Settings: Settings{Token: "walnut"}})
	r.learn([]string{"plum", "otter"})
	for i := range maxKeptSecrets - 1 {
		r.learn([]string{"plum", fmt.Sprint("value-", i)})
	}
	const want = "[REDACTED:secret] [REDACTED:secret] otter [REDACTED:secret]"
	if got := r.Text("walnut plum otter value-0"); got != want || len(r.brought) != maxKeptSecrets {
		t.Errorf("got %q with %d values, want %q", got, len(r.brought), want)
	}
}
