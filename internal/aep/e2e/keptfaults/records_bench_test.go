package keptfaults

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

var endedCount = flag.Int("kept.records", 1_000_000, "ended records in BenchmarkRecords")

const (
	liveCount   = 10_000
	recentCount = 100
	startCount  = 3
	// quietTime exceeds the time after which the relay notes a change's events in its record.
	quietTime = 4 * time.Second
)

// BenchmarkRecords measures a start with many ended and live records, beside one with
// a single record. It then lists those that have changed lately.
func BenchmarkRecords(b *testing.B) {
	onEachStore(b, func(b *testing.B, newWorld func(testing.TB) *world) {
		n := newWorld(b).join(current, "SLUICE_QUESTIONS=8GiB") // the default has no room for a million
		j := n.startJournal()
		n.wantOneTake(j.answered(n, "model", "allow"))
		j.wantStory("model", takenStory)
		j.stop()
		nearlyEmpty := n.timeStart(newCall("model"), "taken")

		together(liveCount, 64, func(i int) {
			if r, err := newCall(crowdKey(i)).ask(b.Context(), n.itself); r.State != "open" {
				b.Errorf("%s gets %q, %v", crowdKey(i), r, err)
			}
		})
		n.stop()
		filling := time.Now()
		n.copyEndedRecord(*endedCount)
		b.Logf("stored %d ended records in %v", *endedCount, time.Since(filling).Round(time.Second))
		n.start(current)
		full := n.timeStart(newCall(crowdKey(liveCount-1)), "open")

		// NATS dates each record itself, so the older ones cannot be an hour old.
		var recent string
		poll.Until(b, "the relay has noted which events it has stored", func() bool {
			recent = time.Now().UTC().Format(time.RFC3339Nano)
			time.Sleep(quietTime)
			return n.countListed(recent) == 0
		})
		for i := range recentCount {
			n.wantWithdraw(newCall(crowdKey(i)), "withdrawn")
		}
		var lists []time.Duration
		for b.Loop() {
			begun := time.Now()
			got := n.countListed(recent)
			lists = append(lists, time.Since(begun))
			if got < recentCount { // a late note adds its record
				b.Fatalf("approvals lists %d records, want %d", got, recentCount)
			}
		}
		// Unlike a known key, a new one waits until the node has read the records.
		n.stop()
		begun := time.Now()
		n.start(current)
		n.wantAsk(newCall("new"), "open")
		b.ReportMetric(time.Since(begun).Seconds()*1000, "new-key-ms")
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(full, "start-ms")
		b.ReportMetric(full-nearlyEmpty, "start-longer-ms")
		b.ReportMetric(quantile(lists, 0.5), "list-ms")
	})
}

func (n *node) countListed(since string) int {
	return strings.Count(n.command("ada", "approvals", "--url", "http://"+n.addr, "--json", "--since", since), "}\n")
}

// timeStart returns the median of the milliseconds from a start until a call has its reply.
func (n *node) timeStart(c call, want string) float64 {
	var times []time.Duration
	for range startCount {
		n.stop()
		begun := time.Now()
		n.start(current)
		n.wantAsk(c, want)
		times = append(times, time.Since(begun))
	}
	return quantile(times, 0.5)
}

func (w *world) openLog() (history.Log, error) {
	if w.nats != nil {
		return cluster.Open(w.tb.Context(), cluster.Config{URL: w.nats.URL()})
	}
	return historystore.Open(historystore.Config{Path: filepath.Join(w.dir, "history.db"), NoSync: true})
}

// copyEndedRecord stores the first ended record under many more IDs.
func (w *world) copyEndedRecord(count int) {
	log, err := w.openLog()
	must(w.tb, err)
	defer func() { must(w.tb, log.Close()) }()
	records := log.(history.RecordLog).Records()
	var model history.Stored
	must(w.tb, records.List(w.tb.Context(), history.RecordQuery{AllFleets: true}, func(s history.Stored) bool {
		model = s
		return s.Live
	}))
	session, key, _ := strings.Cut(model.ID, ".")
	together(count, 1024, func(i int) {
		next := model
		next.ID = fmt.Sprintf("%s.%0*x", session, len(key), i)
		next.Revision = 0
		if w.tb.Failed() {
			return
		}
		if _, err := records.Swap(w.tb.Context(), next); err != nil {
			w.tb.Error(err)
		}
	})
}
