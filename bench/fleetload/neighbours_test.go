package fleetload

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

// TestQuickNeighbours checks that each act happens and each measure is taken. It
// judges no time.
func TestQuickNeighbours(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	o := QuickNeighbours
	o.Relay, o.Client, o.Progress = self, []string{self, "client"}, io.Discard
	table, err := Neighbours(t.Context(), o)
	if err != nil || len(table.Rows) != len(acts) {
		t.Fatalf("%v: %+v", err, table)
	}
	for i, r := range table.Rows {
		if r.Fault != "" || r.Usual.Deliveries == 0 || r.Questions.Count != 16 || acts[i].ends && strings.HasPrefix(r.Did, "0 ") {
			t.Errorf("%+v", r)
		}
	}
	calm := table.Rows[0]
	if calm.Questions.Failed+calm.Rows.Failed+calm.Requests.Failed+calm.Exports.Failed+calm.Pages.Failed+calm.EventsLost != 0 {
		t.Errorf("calm: %+v", calm)
	}
	var page strings.Builder
	if err := table.WriteMarkdown(&page); err != nil || strings.Count(page.String(), "| stalls uploads |") != 2 {
		t.Errorf("%v:\n%s", err, &page)
	}
}

func TestRowsAreJudgedAgainstTheirRoundsCalmRow(t *testing.T) {
	f := func(row Row, want string) {
		t.Helper()
		row.Act = floodAct
		table := Table{Rows: []Row{{Act: calmAct}, {Act: calmAct, Pages: Sample{P99: time.Second}}, row}}
		if got := table.verdict(2); got != want {
			t.Errorf("%+v: %s, want %s", row, got, want)
		}
	}
	f(Row{Questions: Sample{P99: questionGoal - 1}, Pages: Sample{P99: time.Second + slowerGoal}, Rate: 100, Alone: 300}, "met")
	f(Row{Questions: Sample{P99: questionGoal, Failed: 1}}, "missed: questions slow; questions missing")
	f(Row{Requests: Sample{Failed: 1}, Exports: Sample{P99: slowerGoal + 1}}, "missed: requests refused; exports slow")
	f(Row{EventsLost: 1, Rate: 99, Alone: 300}, "missed: history lost; flood held too much")
	f(Row{Fault: "the relay\nended"}, "missed: not fully measured (the relay ended)")
}

func TestSeriesCountsWhatFailsOrNeverEnds(t *testing.T) {
	s := newSeries(1, 3*time.Second)
	s.end(0, nil)
	s.end(0, io.EOF) // only the first end counts
	s.end(1, io.EOF)
	s.end(3, nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := s.sample(ctx, time.Now().Add(-time.Hour)); got.Count != 3 || got.Failed != 2 || got.P50 < time.Minute {
		t.Errorf("%+v", got)
	}
}
