package aepcmd

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// Covers R2460.
func TestControlSaysThatAnAgentMayHaveToClaimAgain(t *testing.T) {
	t.Parallel()
	const hint = "reconnected without claiming its session"
	s := newSteering(t)
	s.emit("posted", "run.started", `"sluiceproject":"blog"`)
	s.run("control pause --session posted --timeout 500ms", cmdline.ExitFailed, "^$", "(?s)"+hint+".*no-route")
	s.run(`control pause --yes --filter {"sluiceproject":"blog"}`, exitRejected, "skipped: its agent is not connected", hint)

	// A relay without a history has forgotten the session too.
	s.run("control pause --session forgotten", cmdline.ExitFailed, "^$", hint)
	s.run("control respond --session forgotten", cmdline.ExitUsage, "^$", hint)
	s.run("control cancel --session forgotten", cmdline.ExitUsage, "^$", hint)

	s.run("control pause --session ab1", cmdline.ExitOK, "accepted", "^$")
}
