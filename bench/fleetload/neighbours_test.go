package fleetload

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

// TestQuickNeighbours checks that each act happens and each measure is taken. It
// judges no time.
func TestQuickNeighbours(t *testing.T) {
	t.Parallel()
	quick, o := quickFleet(t, "")
	f := QuickNeighbours
	f.Client = quick.Client
	b, err := f.Neighbours()
	if err != nil {
		t.Fatal(err)
	}
	run, err := runner.Run(t.Context(), b, o)
	if err != nil {
		t.Fatal(err)
	}
	m, page := &rowMeasures, run.Markdown()
	for _, a := range acts {
		figure := func(of results.Measure) float64 {
			return run.Benchmarks[0].Series(results.Key{Load: a.load(), Server: sluiceDelay}, of).Median()
		}
		happened := (!a.ends || figure(m.did) > 0) && (!a.floods || figure(m.alone) > 0)
		measured := figure(m.questions) > 0 && figure(stepMeasures.routine) > 0 && strings.Count(page, "| "+a.load()+" |") == 3
		if !happened || !measured || a.name == calmAct && figure(m.failed)+figure(m.lost) > 0 {
			t.Errorf("%s:\n%s", a.name, page)
		}
	}
	if strings.Contains(page, "not fully measured") {
		t.Error(page)
	}
}

func TestRowsAreJudgedAgainstTheirRoundsCalmRow(t *testing.T) {
	f := func(row Row, want string) {
		t.Helper()
		row.Act, row.Round = floodAct, 2
		table := Table{Rows: []Row{{Act: calmAct, Round: 1}, row, {Act: calmAct, Round: 2, Pages: Sample{P99: time.Second}}}}
		if got := strings.Join(table.misses(row), "; "); got != want {
			t.Errorf("%+v: %s, want %s", row, got, want)
		}
	}
	f(Row{Questions: Sample{P99: questionGoal - 1}, Pages: Sample{P99: time.Second + slowerGoal}, Rate: 100, Alone: 300}, "")
	f(Row{Questions: Sample{P99: questionGoal, Failed: 1}}, "questions slow; questions missing")
	f(Row{Requests: Sample{Failed: 1}, Exports: Sample{P99: slowerGoal + 1}}, "requests refused; exports slow")
	f(Row{EventsLost: 1, Rate: 99, Alone: 300}, "history lost; flood held too much")
	f(Row{Fault: "the relay\nended"}, "not fully measured (the relay ended)")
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
