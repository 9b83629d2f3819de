package deploy

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Each scenario of testdata/admin.mjs gets its own relay. All of them also fail
// on a script error, a policy violation or a request to another origin.
//
// Covers R4920.
func TestBrowserAdminPage(t *testing.T) {
	devtools, modules := nodetest.OpenBrowser(t), nodetest.BrowserDriver.Modules(t)
	foreign := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<!doctype html><title>Another site</title>")
	}))
	defer foreign.Close()
	run := func(scenario string, settings ...string) {
		t.Run(scenario, func(t *testing.T) {
			relay := testrelay.SpawnKilled(t, append(settings, "SLUICE_DATA="+t.TempDir())...)
			script := nodetest.Run(t, modules, map[string]string{
				"scenario": scenario, "devtools": devtools, "relay": relay.Addr, "admin": "http://" + relay.Admin, "foreign": foreign.URL,
			}, "admin.mjs", "admin-fixture.mjs")
			var line string
			for script.Next(&line); line != "passed"; script.Next(&line) {
				t.Log(line)
			}
		})
	}
	run("plotsMove")
	run("stalledConsumerIsEnded", "SLUICE_SEND_BUFFER=16KiB")
	run("namesStayTextAndFit", "SLUICE_LOOPS=32")
	run("foreignPageIsRefused")
	run("storesAreListedAndCompacted", "AEPWS_MAX_ATTEMPTS=1", "AEPWS_ACK_TIMEOUT_MS=100")
	upstream := testrelay.SpawnKilled(t, "SLUICE_DATA="+t.TempDir())
	run("hostIsBannedAndConnected", "FIREHOSE_UPSTREAMS=ws://"+upstream.Addr)
	run("tokenForm", testrelay.Access(t, `grant = [
		{name = "ops", token = "secret-ops", may = ["operate"]},
		{name = "blue", token = "secret-blue", fleet = "blue", may = ["operate"]},
		{name = "wall", token = "secret-wall", may = ["observe"]},
	]`))
	fleets := testrelay.Access(t, `grant = [
		{name = "blue", token = "secret-blue", fleet = "blue", may = ["operate", "observe", "publish"], capture = "full"},
		{name = "red", token = "secret-red", fleet = "red", may = ["publish"]},
	]`)
	run("filtersHaveNoInternalKeys", fleets)
	run("stalledReplaySaysSo", fleets, "SLUICE_SEND_BUFFER=16KiB", "SLUICE_HISTORY=64MiB")
	run("stalledConsumerComesBeforeReplays", fleets, "SLUICE_SEND_BUFFER=16KiB", "SLUICE_HISTORY=64MiB", "SLUICE_LOOPS=1")
	run("resultGoesWithTheAccess", fleets)
	run("firstTileFollowsTheConnection")
}
