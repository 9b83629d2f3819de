package doctor

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R1602.
func TestSummariesThatDoNotFitAreNamed(t *testing.T) {
	t.Parallel()
	r := testrelay.SpawnKilled(t, "SLUICE_HISTORY=64MiB", "SLUICE_HISTORY_SYNC=off", "SLUICE_MEMORY_LIMIT=off",
		"SLUICE_SURFACES=aep", "SLUICE_DATA="+t.TempDir())
	c, err := client.New(r.Addr, "")
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Admin: "http://" + r.Admin}
	want(t, examineClient(t, c, o), "summaries", OK)

	const sessions, batch = 15000, 500
	var sent uint64
	d := newDoctor(t, c)
	for d.metrics["sluice_summaries_reloaded_total"] <= sessions || d.metrics["sluice_summaries_recent_reload_ratio"] <= 0.5 {
		if sent > 100*sessions {
			t.Fatalf("too few summaries were reloaded after %d events", sent)
		}
		var body strings.Builder
		for range batch {
			body.WriteString(relaytest.Event{Session: fmt.Sprint("s", sent%sessions), Seq: sent / sessions}.JSON() + "\n")
			sent++
		}
		request, err := c.Request(t.Context(), http.MethodPost, "/events", nil, strings.NewReader(body.String()))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/x-ndjson")
		if a, err := d.do(request); err != nil || a.status != http.StatusAccepted {
			t.Fatalf("%+v, %v", a, err)
		}
		d.loadMetrics(t.Context(), o.Admin)
	}
	want(t, examineClient(t, c, o), "summaries", Warn, "raise SLUICE_HISTORY")
}

func TestSummariesVerdicts(t *testing.T) {
	f := func(metrics string, verdict Verdict, advice string) {
		t.Helper()
		d := &doctor{metrics: readMetrics(metrics)}
		if got := d.checkSummaries(t.Context()); got.verdict != verdict || !strings.Contains(got.advice, advice) {
			t.Errorf("%q: %+v, want %v with %q", metrics, got, verdict, advice)
		}
	}
	const durable = "sluice_history_limit_bytes 1024\n"
	const ratio = durable + "sluice_summaries_recent_reload_ratio "
	f("", OK, "")
	f(durable+inCluster, OK, "")
	f(durable, Skip, "") // 1.5.0
	f(ratio+"0.019", OK, "")
	f(ratio+"0.02", Warn, "raise SLUICE_HISTORY")
	f(ratio+"0.02\nsluice_summaries_memory_bound 1", Warn, "raise the memory limit")
}
