package contract

import (
	"crypto/rand"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/released"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R1620.
func TestClusterNodeOfAnOldReleaseSkipsCheckpoints(t *testing.T) {
	t.Parallel()
	nats, program := natstest.Start(t, 1), released.Program(t, released.V100)
	settings := []string{"AEP_TOKEN=" + fixture.Token, "SLUICE_SURFACES=aep", "SLUICE_CLUSTER=" + nats.URL(), "SLUICE_HISTORY=8MiB"}
	start := func() *fixture.Relay {
		p := testrelay.Exec(t, program, []string{"serve"}, append([]string{"SLUICE_DATA=" + t.TempDir()}, settings...)...)
		t.Cleanup(func() { testrelay.CheckLog(t, p) })
		return &fixture.Relay{Addr: p.Addr, Token: fixture.Token}
	}
	running := start()
	events := []string{relaytest.Event{Session: "s", Seq: 1}.JSON(), relaytest.Event{Session: "s", Seq: 2}.JSON()}
	running.Post(t, events[0])

	log, err := cluster.Open(t.Context(), cluster.Config{URL: nats.URL()})
	fixture.NoError(t, err)
	defer log.Close()
	items := []history.Item{{Data: make([]byte, 1<<20)}}
	rand.Read(items[0].Data)
	fixture.NoError(t, log.Save(t.Context(), history.Part{Items: items, First: true, Last: true, Whole: true, Number: 1}))
	running.Post(t, events[1])

	fixture.WantTexts(t, "the running node", running.Held(t), events)
	fixture.WantTexts(t, "a new node", start().Held(t), events)
	var warnings strings.Builder
	export := exec.CommandContext(t.Context(), program, "history", "export")
	export.Env, export.Dir, export.Stderr = settings, t.TempDir(), &warnings
	out, err := export.Output()
	if err != nil || strings.Contains(warnings.String(), "missing") {
		t.Fatalf("export: %v\n%s", err, &warnings)
	}
	fixture.WantTexts(t, "the export", strings.Split(strings.TrimSpace(string(out)), "\n"), events)
}
