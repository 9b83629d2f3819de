package monitor

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// Covers R2820.
func TestOnlyWhatLastsIsRecent(t *testing.T) {
	f := func(values []float64, busy, lag, commit float64) {
		t.Helper()
		r := recentOf(adminapi.Hour{Times: make([]int64, len(values)), Series: []adminapi.Series{
			{ID: "busy.0", Values: values}, {ID: "lag.aep", Values: values}, {ID: "commit_time.history", Values: values},
		}})
		if r.Busy["0"] != busy || r.Lag["aep"] != lag || r.LongestCommit["history"] != commit {
			t.Errorf("%v: got %+v", values, r)
		}
	}
	f(nil, 0, 0, 0)
	f([]float64{1, 1}, 0.4, 0, 1) // just started
	f([]float64{0, 0, 0, 0, 0, 1}, 0.2, 0, 1)
	f([]float64{0, 1, 1, 1, 1, 1}, 1, 1, 1)
	f([]float64{1, 0, 0, 0, 0, 0}, 0, 0, 1)
}
