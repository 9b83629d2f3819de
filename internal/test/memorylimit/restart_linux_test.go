package memorylimit

import (
	"fmt"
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
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// So many fleets' totals of agedDays nearly fill their part of limitBytes.
const (
	agedFleets = 200
	agedDays   = 390
	agedLines  = 6
)

// agedTotals returns a fleet's totals, in which three people have used two models on each day.
func agedTotals(fleet int) *usage.NodeTotals {
	now := time.Now()
	s := usage.NewNodeTotals(400, now)
	for day := range agedDays {
		for line := range agedLines {
			names := usage.Names{
				fmt.Sprint("project-", line/2), fmt.Sprint("firstname.lastname-", line/2), "claude-code", fmt.Sprint("a-large-model-", line%2), "USD",
			}
			at := usage.TimedPlace{Batch: 1, Index: uint32(line), Millis: now.AddDate(0, 0, day-agedDays).UnixMilli()}
			amounts := usage.Amounts{Input: 50_000, Output: 300, Priced: 50_300, Cost: usage.CostUnits / 4}
			s.Of(fmt.Sprint("f", fleet)).Add(at, &usage.Change{Spent: usage.Spending{Names: names, Amounts: amounts}})
		}
	}
	s.Fit(now)
	return s
}

// agedFile stores the totals in history.db, and returns the setting for it.
func agedFile(t *testing.T, data string) string {
	log, err := historystore.Open(historystore.Config{Path: filepath.Join(data, historystore.FileName), MaxBytes: 1 << 30, NoSync: true})
	fixture.NoError(t, err)
	fixture.NoError(t, log.Clear(t.Context(), 1))
	for fleet := range agedFleets {
		fixture.NoError(t, log.Save(t.Context(), history.Part{CheckpointID: 1, Items: agedTotals(fleet).Items(true)}))
	}
	fixture.NoError(t, log.Close())
	return "SLUICE_CLUSTER="
}

// agedCluster stores the totals in a cluster's bucket, and returns the setting for it.
func agedCluster(t *testing.T, _ string) string {
	url := natstest.Start(t, 1).URL()
	log, err := cluster.Open(t.Context(), cluster.Config{URL: url})
	fixture.NoError(t, err)
	defer log.Close()
	_, _, err = log.Bucket().Read(t.Context())
	fixture.NoError(t, err)
	for fleet := range agedFleets {
		fixture.NoError(t, agedTotals(fleet).Push(usage.Progress{}, true, func(it history.Item) error {
			return log.Bucket().Write(t.Context(), it)
		}))
	}
	return "SLUICE_CLUSTER=" + url
}

// R4480
func TestARelayLoadsWhatItHeld(t *testing.T) {
	slow.Only(t)
	f := func(name string, age func(t *testing.T, data string) string) {
		t.Run(name, func(t *testing.T) {
			newGroup(t, limitBytes) // skips before the long part
			data := t.TempDir()
			env := []string{age(t, data), "SLUICE_HISTORY=1GiB", "SLUICE_HISTORY_SYNC=off", accessOfFleets(t, agedFleets)}
			r := startIn(t, data, env...)
			r.logPeak("the first start")
			r.fillSummariesAndBuffers()
			r.logPeak("filling it")
			r.Kill()

			r = startIn(t, data, env...)
			r.logPeak("a start after a kill")
			r.wantAgedReport()
			r.logPeak("a report")
			fixture.NoError(t, r.Stop())

			r = startIn(t, data, env...)
			r.logPeak("a start after a stop")
			r.wantAgedReport()
			r.checkRecovery()
		})
	}
	f("SQLite", agedFile)
	f("cluster", agedCluster)
}

func (r *relay) logPeak(after string) {
	r.await("the relay is ready", func() bool { return r.get("/readyz", token) == 200 })
	_, peak, _ := r.Memory()
	r.t.Logf("after %s: peak resident size %d MiB, needs %.0f MiB, %v shortages, %.1f s of CPU time", after, peak>>20,
		r.metric("sluice_memory_needed_bytes")/(1<<20), r.metric("sluice_memory_shortages_total"), r.metric("process_cpu_seconds_total"))
}

// fillSummariesAndBuffers posts more of both than their parts of the limit hold.
func (r *relay) fillSummariesAndBuffers() {
	for n := range agedFleets {
		for _, body := range []string{newSessions(0, 200, "session.started", `{}`), r.batch("large", 20, 10<<10)} {
			r.await("events are accepted", func() bool { return r.post(tokenOfFleet(n), body) == 202 })
		}
	}
}

// wantAgedReport asks for a report of all fleets that has as many rows as a report can.
func (r *relay) wantAgedReport() {
	want := fmt.Sprintf(`"total":{"input_tokens":%d,`, int64(agedFleets*agedDays*agedLines*50_000))
	r.await("the report has all totals", func() bool {
		c, err := relaytest.Dial(r.Addr)
		if err != nil {
			return false
		}
		defer c.Close()
		const target = "/usage?since=400d&by=day,fleet,project,person,agent,model&large=1"
		_ = c.SendString("GET " + target + " HTTP/1.1\r\nHost: relay\r\nAuthorization: Bearer " + token + "\r\n\r\n") // the read fails too
		res, err := c.ReadResponse("GET", patience)
		if err != nil || res.Status == 503 {
			return false
		}
		if body := string(res.Body); !strings.Contains(body, want) {
			r.t.Fatalf("the report lacks %s: %d %s", want, res.Status, body[max(len(body)-500, 0):])
		}
		return true
	})
}
