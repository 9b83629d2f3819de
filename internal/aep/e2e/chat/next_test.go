package chat

import (
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// TestChatInNext builds the example with Turbopack. With SLUICE_SLOW=1, it also
// builds it with webpack, and uses it in Chromium.
//
// Covers R4645.
func TestChatInNext(t *testing.T) {
	modules := packages.Modules(t)
	root, err := filepath.Abs(manual.Path(t, ".."))
	if err != nil {
		t.Fatal(err)
	}
	key, access := signingKey(t)
	options := map[string]any{"root": root, "key": key, "slow": slow.On()}
	if slow.On() {
		relay := testrelay.SpawnKilled(t, access, "SLUICE_SURFACES=aep", "SLUICE_HISTORY=1GiB", "SLUICE_DATA="+t.TempDir())
		defer testrelay.CheckLog(t, relay)
		options["relay"] = "http://" + relay.Addr
		options["port"] = testrelay.FixedPort(t)
		options["devtools"] = nodetest.OpenBrowser(t)
	}
	script := nodetest.Run(t, modules, options, "next_main.mjs", "next_app.mjs", "user.mjs", "site.mjs")

	var line string
	for script.Next(&line); line != "passed"; script.Next(&line) {
		if line != "busy" {
			t.Log(line)
		}
	}
}
