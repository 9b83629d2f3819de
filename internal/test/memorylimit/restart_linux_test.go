package memorylimit

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

const (
	agedDays  = 390
	agedLines = 6
)

// age describes totals that nearly fill their part of limitBytes.
type age struct {
	fleets  int
	padding string // of each name
}

var (
	manyDays  = age{fleets: 200}
	longNames = age{fleets: 64, padding: strings.Repeat("x", 80)} // so a report has nearly its largest size
)

// totals returns a fleet's totals, in which three people have used two models on each day.
func (a age) totals(fleet int) *usage.NodeTotals {
	now := time.Now()
	s := usage.NewNodeTotals(400, now)
	for day := range agedDays {
		for line := range agedLines {
			names := usage.Names{
				fmt.Sprint("project-", line/2), fmt.Sprint("firstname.lastname-", line/2), "claude-code", fmt.Sprint("a-large-model-", line%2), "USD",
			}
			for i := range usage.Currency {
				names[i] += a.padding
			}
			at := usage.TimedPlace{Batch: 1, Index: uint32(line), Millis: now.AddDate(0, 0, day-agedDays).UnixMilli()}
			amounts := usage.Amounts{Input: 50_000, Output: 300, Priced: 50_300, Cost: usage.CostUnits / 4}
			s.Of(fmt.Sprint("f", fleet)).Add(at, &usage.Change{Spent: usage.Spending{Names: names, Amounts: amounts}})
		}
	}
	s.Fit(now)
	return s
}

// inFile stores the totals in history.db, and returns the setting for it.
func (a age) inFile(t *testing.T, data string) string {
	log, err := historystore.Open(historystore.Config{Path: filepath.Join(data, historystore.FileName), MaxBytes: 1 << 30, NoSync: true})
	fixture.NoError(t, err)
	fixture.NoError(t, log.Clear(t.Context(), 1))
	for fleet := range a.fleets {
		fixture.NoError(t, log.Save(t.Context(), history.Part{CheckpointID: 1, Items: a.totals(fleet).Items(true)}))
	}
	fixture.NoError(t, log.Close())
	return "SLUICE_CLUSTER="
}

// inCluster stores the totals in a cluster's bucket, and returns the setting for it.
func (a age) inCluster(t *testing.T, _ string) string {
	url := natstest.Start(t, 1).URL()
	log, err := cluster.Open(t.Context(), cluster.Config{URL: url})
	fixture.NoError(t, err)
	defer log.Close()
	_, _, err = log.Bucket().Read(t.Context())
	fixture.NoError(t, err)
	for fleet := range a.fleets {
		fixture.NoError(t, a.totals(fleet).Push(usage.Progress{}, true, func(it history.Item) error {
			return log.Bucket().Write(t.Context(), it)
		}))
	}
	return "SLUICE_CLUSTER=" + url
}

// R4480, R4483
func TestARelayLoadsWhatItHeld(t *testing.T) {
	slow.Only(t)
	f := func(name string, a age, store func(age, *testing.T, string) string) {
		t.Run(name, func(t *testing.T) {
			newGroup(t, limitBytes) // skips before the long part
			data := t.TempDir()
			env := []string{store(a, t, data), "SLUICE_HISTORY=1GiB", "SLUICE_HISTORY_SYNC=off", accessOfFleets(t, a.fleets)}
			r := startIn(t, data, env...)
			r.logPeak("the first start")
			r.fillSummariesAndBuffers(a)
			r.logPeak("filling it")
			r.Kill()

			r = startIn(t, data, env...)
			r.logPeak("a start after a kill")
			r.wantAgedReport(a)
			r.logPeak("a report")
			fixture.NoError(t, r.Stop())

			r = startIn(t, data, env...)
			r.logPeak("a start after a stop")
			r.wantAgedReport(a)
			r.checkRecovery()
		})
	}
	f("SQLite", manyDays, age.inFile)
	f("long names", longNames, age.inFile)
	f("cluster", manyDays, age.inCluster)
}

func (r *relay) logPeak(after string) {
	r.await("the relay is ready", func() bool { return r.get("/readyz", token) == 200 })
	_, peak, _ := r.Memory()
	r.t.Logf("after %s: peak resident size %d MiB, needs %.0f MiB, %v shortages, %.1f s of CPU time", after, peak>>20,
		r.metric("sluice_memory_needed_bytes")/(1<<20), r.metric("sluice_memory_shortages_total"), r.metric("process_cpu_seconds_total"))
}

// fillSummariesAndBuffers posts more of both than their parts of the limit hold, even if the
// totals took nothing from those. A start must not refill all of that (R4496).
func (r *relay) fillSummariesAndBuffers(a age) {
	for n := range a.fleets {
		for _, body := range []string{newSessions(0, 40_000/a.fleets, "session.started", `{}`), r.batch("large", 12_000/a.fleets, 10<<10)} {
			r.await("events are accepted", func() bool { return r.post(tokenOfFleet(n), body) == 202 })
		}
	}
}

// wantAgedReport asks for a report of all fleets that has as many rows as a report can.
// Beside full summaries and buffers, that may not fit. A smaller one of all days must then.
func (r *relay) wantAgedReport(a age) {
	want := fmt.Sprintf(`"total":{"input_tokens":%d,`, int64(a.fleets)*agedDays*agedLines*50_000)
	target := "/usage?since=400d&by=day,fleet,project,person,agent,model&large=1"
	r.await("the report has all totals", func() bool {
		status, body := r.getLarge(target)
		switch {
		case strings.Contains(body, "this report does not fit"):
			r.t.Log("the largest report is refused")
			target = "/usage?since=400d&by=fleet,project,person,model"
			return false
		case status == 0 || strings.Contains(body, "memory is short"):
			return false
		case !strings.Contains(body, want):
			r.t.Fatalf("the report lacks %s: %d %s", want, status, body[max(len(body)-500, 0):])
		}
		return true
	})
}

// getLarge is get for an answer of any size.
func (r *relay) getLarge(target string) (status int, body string) {
	req, err := http.NewRequestWithContext(r.t.Context(), http.MethodGet, "http://"+r.Addr+target, nil)
	fixture.NoError(r.t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	req.Close = true
	res, err := (&http.Client{Timeout: patience}).Do(req)
	if err != nil {
		return 0, ""
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, ""
	}
	return res.StatusCode, string(data)
}

// Once the heap's pages exceed Go's soft limit, the collector never rests. This test needs no cgroup.
//
// R4480
func TestRestoredBuffersLeaveRoomForGarbage(t *testing.T) {
	slow.Only(t)
	const bufferBytes, softBytes = 256 << 20, 384 << 20
	env := []string{
		"AEP_TOKEN=" + token, "SLUICE_SURFACES=aep", "SLUICE_DATA=" + t.TempDir(), "GOMEMLIMIT=", "GOGC=",
		"SLUICE_MEMORY_LIMIT=512MiB", "AEP_BUFFER_BYTES=256MiB", "AEP_MAX_SESSIONS=5000", "SLUICE_HISTORY=1GiB", "SLUICE_HISTORY_SYNC=off",
	}
	launch := func() *relay {
		p, err := process.StartRelay(process.RelayCommand(*program, []string{"serve"}, env...))
		fixture.NoError(t, err)
		t.Cleanup(p.Kill)
		return &relay{Relay: p, t: t}
	}
	r := launch()
	r.postMixedSessions("old")
	fixture.NoError(t, r.Stop())

	r = launch()
	r.await("the buffers are packed", func() bool { return r.metric("sluice_buffered_packed_bytes") > bufferBytes/3 })
	if got := r.metric("sluice_buffered_bytes"); got < bufferBytes*0.95 {
		t.Errorf("only %.0f bytes are restored", got)
	}
	_, err := r.Page("/debug/pprof/heap?gc=1")
	fixture.NoError(t, err)
	pages := r.metric("go_memstats_heap_inuse_bytes")
	t.Logf("the heap's pages take %.0f MiB", pages/(1<<20))
	if pages > softBytes*0.9 {
		t.Error("that leaves too little of the soft limit")
	}
	r.postMixedSessions("new")
	if n := r.metric("sluice_memory_shortages_total"); n != 0 {
		t.Errorf("%v shortages", n)
	}
	r.checkRecovery()
}

// postMixedSessions posts over 256 MiB. Every eighth event is of a session too short to be packed.
func (r *relay) postMixedSessions(prefix string) {
	for batch := range 330 {
		var events []string
		for i := range 1000 {
			name := fmt.Sprint(prefix, batch, "-long")
			if i%8 == 0 {
				name = fmt.Sprint(prefix, batch, "-short", i/200)
			}
			events = append(events, relaytest.Padded(name, r.seq.Add(1), "notice", 400).JSON())
		}
		r.await("events are accepted", func() bool { return r.post(token, relaytest.NDJSON(events...)) == 202 })
	}
}
