package config

import (
	"fmt"
	"strings"
	"testing"
)

// Covers S54 and S55.
func TestS54RegistrationSettings(t *testing.T) {
	const token = EnvRegistrationToken + "=hidden-0123456789"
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
	f("needs "+EnvRegistrationToken, "SYNC_REGISTRATION=token")
	f("no effect", "SYNC_REGISTRATION=anyone", token)
	f("16 to 128", EnvRegistrationToken+"=hidden")
	f("16 to 128", token+"/x")
	for _, name := range []string{EnvRegistrationRate, EnvPushRate, EnvUploadRate, EnvFrameRate, EnvAEPWSRate} {
		f(name+": has no effect", name+"=1", "AEP_HOST=unix:/run/s")
	}
}
