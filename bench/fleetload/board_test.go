package fleetload

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

func TestBoardReportsEachAudience(t *testing.T) {
	b, err := QuickBoard.Benchmark(1)
	if err != nil {
		t.Fatal(err)
	}
	run, err := runner.Run(t.Context(), b, withOwnRelay(t))
	if err != nil {
		t.Fatal(err)
	}
	for m, want := range map[results.Measure]int{results.Cores: 5, questionsAsked: 4, listedSessions: 3} {
		for _, l := range b.Loads {
			if run.Benchmarks[0].Series(results.Key{Load: l.Name, Server: "sluice"}, m).Median() > 0 {
				want--
			}
		}
		if want != 0 {
			t.Errorf("%d loads lack %s in\n%s", want, m.Name, run.Markdown())
		}
	}
	if text := run.Markdown(); !strings.Contains(text, "against all events: sent/s") || !strings.Contains(text, viewersCores.Name) {
		t.Errorf("no comparison in\n%s", text)
	}
	if _, err := (Board{}).Benchmark(1); !errors.Is(err, runner.ErrOptions) {
		t.Errorf("without viewers: %v", err)
	}
}

func TestWitnessNoticesWrongRows(t *testing.T) {
	var w witness
	for _, text := range []string{`{"type":"snapshot"}`, `{"type":"snapshot.end"}`, `{"type":"row","session":"a","state":"idle"}`} {
		w.frames.Write(wsframe.AppendText(nil, []byte(text)))
	}
	f := func(right bool, list ...sessions.Session) {
		t.Helper()
		if _, err := w.check(sessions.List{Sessions: list}); (err == nil) != right {
			t.Errorf("%+v: %v", list, err)
		}
	}
	a := sessions.Session{Name: "a", State: "idle"}
	f(true, a)
	f(true, a, sessions.Session{Name: "b", State: "ended"})
	f(false, a, sessions.Session{Name: "b", State: "active"})
	f(false, sessions.Session{Name: "a", State: "ended"})
	f(false)
}
