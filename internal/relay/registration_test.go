package relay_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// Covers R1342.
func TestStartWarnsOfOpenRegistration(t *testing.T) {
	t.Parallel()
	f := func(r *fixture.Relay, want bool) {
		t.Helper()
		if log := r.Log.String(); strings.Contains(log, "can register a sync owner") != want {
			t.Errorf("want a warning: %t\n%s", want, log)
		}
	}
	f(fixture.StartWithToken(t, map[string]string{"SLUICE_SURFACES": "aep,sync"}), true)
	f(fixture.StartWithToken(t, map[string]string{"SLUICE_SURFACES": "aep,sync", "SYNC_REGISTRATION": "anyone"}), false)
	f(fixture.StartWithToken(t, map[string]string{"SLUICE_SURFACES": "aep"}), false)
	f(fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aep,sync"}), false)
}
