package monitor

import (
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// recent sums up the latest samples of the last hour.
func (m *Monitor) recent() admin.Recent {
	now := time.Now()
	return recentOf(m.hour.Since(now, now.Add(-admin.CommitWindow).UnixMilli()))
}

func recentOf(h adminapi.Hour) admin.Recent {
	r := admin.Recent{Busy: map[string]float64{}, Lag: map[string]float64{}, LongestCommit: map[string]float64{}}
	if len(h.Times) == 0 {
		return r
	}
	for _, s := range h.Series {
		// Zeros fill the time before the start, so that nothing has lasted yet.
		recent := make([]float64, admin.RecentSamples)
		copy(recent, s.Values[max(len(s.Values)-len(recent), 0):])
		switch plot, name, _ := strings.Cut(s.ID, "."); plot {
		case report.PlotBusy.ID:
			r.Busy[name] = mean(recent)
		case report.PlotLag.ID:
			r.Lag[name] = slices.Min(recent)
		case report.PlotCommitTime.ID:
			r.LongestCommit[name] = slices.Max(s.Values)
		}
	}
	return r
}

func mean(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}
