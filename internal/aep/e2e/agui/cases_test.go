package agui

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

// plainPackages are the browser's driver, and what a page without CopilotKit
// and its server need.
var plainPackages = nodetest.Packages{Names: []string{"playwright-core", "@ag-ui/client", "@ag-ui/core", "zod", "hono", "@hono/node-server"}}

const caseGrants = `
[[grant]]
name = "server"
token = "token-of-the-server"
may = ["publish", "observe", "control"]

[[grant]]
name = "support"
token = "token-of-support"
may = ["observe", "control"]

[[grant]]
name = "alice"
token = "token-of-alice-herself"
may = ["observe"]
filter = { chatuser = "alice" }
`

// Covers R5120, R5121, R5122, R5123, R5124, R5125, R5126, R5127, R5128, R5129, R5130.
func TestThreadsWithTheStockClient(t *testing.T) {
	runCases(t, plainPackages.Modules(t), "cases_plain.mjs", "")
}

// Covers R5120, R5122, R5123, R5124, R5125, R5126, R5127, R5130.
func TestThreadsWithCopilotKitAndMastra(t *testing.T) {
	runCases(t, frameworkModules(t), "cases_frameworks.mjs", "")
}

// Covers R1753, R5128.
func TestTheBoardShowsAThread(t *testing.T) {
	runCases(t, plainPackages.Modules(t), "cases_board.mjs", nodetest.OpenBrowser(t))
}

// runCases runs the cases of one script, against a relay that the script can
// restart. SLUICE_CASE selects cases by a part of their names.
func runCases(t *testing.T, modules, cases, devtools string) {
	t.Parallel()
	root, err := filepath.Abs(manual.Path(t, ".."))
	if err != nil {
		t.Fatal(err)
	}
	access := testrelay.Access(t, caseGrants)
	port := testrelay.FixedPort(t)
	data := t.TempDir()
	settings := func() []string {
		return []string{access, "SLUICE_SURFACES=aep", "SLUICE_HISTORY=1GiB", "SLUICE_DATA=" + data, "AEP_PORT=" + port}
	}
	relay := testrelay.SpawnKilled(t, settings()...)
	argument := map[string]string{"root": root, "relay": relay.Addr, "devtools": devtools, "cases": cases, "only": os.Getenv("SLUICE_CASE")}
	script := nodetest.Run(t, modules, argument, "../../chat/testdata/package_main.mjs",
		"cases_rig.mjs", "cases_worker.mjs", "cases_agent.mjs", "cases_mastra.mjs", "cases_stack.mjs", "cases_posts.mjs", "cases_saved.mjs", cases)

	var line string
	for script.Next(&line); line != "done"; script.Next(&line) {
		switch line {
		case "busy":
		case "kill":
			relay.Kill()
		case "lose the history":
			data = t.TempDir()
		case "start":
			relay = testrelay.SpawnKilled(t, settings()...)
		default:
			t.Error(line)
		}
	}
	testrelay.CheckLog(t, relay)
}
