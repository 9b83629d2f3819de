package config

import (
	"fmt"
	"strings"
	"testing"
)

// Covers S54 and S55.
func TestRegistrationSettings(t *testing.T) {
	const token = "SYNC_REGISTRATION_TOKEN=hidden-0123456789"
	c := mustRead(t, token)
	if text := fmt.Sprint(c, c.Sync); c.Sync.Registration != "token" || strings.Contains(text, "hidden") {
		t.Errorf("with only a token: %s", text)
	}
	f := func(want string, pairs ...string) {
		t.Helper()
		_, err := FromEnv(env(pairs...))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q: %v, want %q", pairs, err, want)
		}
	}
	f("needs "+"SYNC_REGISTRATION_TOKEN", "SYNC_REGISTRATION=token")
	f("no effect", "SYNC_REGISTRATION=anyone", token)
	f("16 to 128", "SYNC_REGISTRATION_TOKEN=hidden")
	f("16 to 128", token+"/x")
	for _, name := range []string{"SYNC_REGISTRATIONS_PER_HOUR", "SYNC_PUSHES_PER_MINUTE", "SYNC_UPLOADS_PER_MINUTE", "FIREHOSE_FRAMES_PER_SECOND", "AEPWS_EVENTS_PER_SECOND"} {
		f(name+": has no effect", name+"=1", "AEP_HOST=unix:/run/s")
	}
}
