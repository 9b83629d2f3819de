package aepcmd

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

// Covers R1240.
func TestCommandDoesNotWaitForASessionThatOnlyReports(t *testing.T) {
	for name, waits := range map[string]bool{"s": true, "s.otel": false} {
		if o := addressed(publish.Order{}, sessions.Session{Name: name, State: "active"}); o.Reconnect > 0 != waits {
			t.Errorf("%s: waits for %v", name, o.Reconnect)
		}
	}
}
