package relay

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/report"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

func TestHourShowsAStuckLoopAndItsRecovery(t *testing.T) {
	t.Parallel()
	r := startTwoLoops(t)
	if _, err := r.Monitor().Snapshot(t.Context()); err != nil { // the loops run
		t.Fatal(err)
	}
	for _, s := range r.Monitor().Hour(0).Series {
		if s.Plot == report.PlotBusy.Title && s.Values[0] != 0 {
			t.Errorf("%s starts at %v: the first sample waited for a loop that was not running", s.ID, s.Values[0])
		}
	}
	await := func(id string, want float64, moment string) {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
			h := r.Monitor().Hour(0)
			values := h.Series[slices.IndexFunc(h.Series, func(s adminapi.Series) bool { return s.ID == id })].Values
			noted := slices.ContainsFunc(h.Moments, func(m adminapi.Moment) bool { return strings.Contains(m.Text, moment) })
			if noted && len(values) > 0 && math.Round(values[len(values)-1]) == want {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("%s is %v, want %v; moments: %v", id, values, want, h.Moments)
			}
		}
	}
	stuck, release := context.WithCancel(t.Context())
	r.host.Workers[0].Loop().Later(func() { <-stuck.Done() })
	await("busy.0", 1, "Loop 0 has not responded")
	await("busy.1", 0, "")
	release()
	r.reload()
	await("busy.0", 0, "reloaded (SIGHUP)")
}
