package doctor

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// The doctor reads from a real relay's metrics which events it lost or refused.
func TestLostEvents(t *testing.T) {
	t.Parallel()
	r := testrelay.SpawnKilled(t, "AEP_MAX_SESSIONS=2", "SLUICE_SURFACES=aep")
	c, err := client.New(r.Addr, "")
	if err != nil {
		t.Fatal(err)
	}
	after := func(status int, events ...relaytest.Event) map[string]Finding {
		t.Helper()
		for _, e := range events {
			if a, err := newDoctor(t, c).post(t.Context(), []byte(e.JSON())); err != nil || a.status != status {
				t.Fatalf("%+v, %v", a, err)
			}
		}
		return examineClient(t, c, Options{Admin: "http://" + r.Admin})
	}
	round := func(seq uint64) []relaytest.Event {
		return []relaytest.Event{{Session: "a", Seq: seq}, {Session: "b", Seq: seq}, {Session: "c", Seq: seq}}
	}
	found := after(http.StatusAccepted, round(0)...)
	want(t, found, "evictions", OK, "evicted: 1")
	want(t, found, "events", OK)
	want(t, after(http.StatusAccepted, round(1)...), "evictions", Warn, "2 sessions (AEP_MAX_SESSIONS)", "raise")
	want(t, after(http.StatusBadRequest, relaytest.Event{Session: "c", Type: "log.emitted"}), "events", Warn, "invalid: 1", "log")
	reused := []relaytest.Event{{ID: "x", Session: "c", Seq: 2}, {ID: "x", Session: "c", Seq: 3}}
	want(t, after(http.StatusAccepted, reused...), "events", Warn, "reused id: 1")
	rerun := []relaytest.Event{{Session: "d", Type: "session.ended"}, {Session: "d", Type: "session.started"}}
	want(t, after(http.StatusAccepted, rerun...), "events", Warn, "without a new epoch: 1")

	want(t, examineClient(t, c, Options{}), "evictions", Skip, "--admin")
}

// Covers R2363.
func TestUnusedExports(t *testing.T) {
	t.Parallel()
	r := testrelay.SpawnKilled(t, "SLUICE_SURFACES=aep")
	after := func(span string) map[string]Finding {
		t.Helper()
		res, err := http.Post("http://"+r.Addr+"/v1/traces", "application/json", strings.NewReader(relaytest.Traces(span)))
		if err != nil || res.Body.Close() != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("%+v, %v", res, err)
		}
		return examine(t, r.Addr, "", Options{Admin: "http://" + r.Admin})
	}
	found := after(`{"name":"SECRET","attributes":[{"key":"acme.\u001bprompt.SECRET","value":{"stringValue":"SECRET"}}]}`)
	want(t, found, "otlp", Warn, "grant anonymous", "traces of test with the attributes acme.prompt")
	poll.Until(t, "the warning to end", func() bool { // the relay caches its tables
		return after(relaytest.ChatSpan("s", 1))["otlp"].Verdict == OK
	})
}

// Covers R2363.
func TestRefusedExports(t *testing.T) {
	t.Parallel()
	r := testrelay.SpawnKilled(t, "SLUICE_SURFACES=aep", "SLUICE_MAX_EXPORT=1000")
	post := func(signal, body string, status int) {
		t.Helper()
		res, err := http.Post("http://"+r.Addr+"/v1/"+signal, "application/json", strings.NewReader(body))
		if err != nil || res.Body.Close() != nil || res.StatusCode != status {
			t.Fatalf("%+v, %v", res, err)
		}
	}
	for _, signal := range []string{"logs", "traces", "metrics"} {
		post(signal, strings.Repeat(" ", 1001), http.StatusRequestEntityTooLarge)
	}
	post("logs", "{", http.StatusBadRequest)
	post("traces", relaytest.Traces(`{"name":"unused"}`), http.StatusOK)
	found := examine(t, r.Addr, "", Options{Admin: "http://" + r.Admin})
	want(t, found, "otlp", Warn, "2 with status 413, 1 with status 400", "smaller batches", "no record can be used", adviceUnused)
}
