package runner

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/server"
)

// diary notes each start, round and end of servers that have no process.
type diary []string

func (d *diary) load(name string, servers ...string) Load {
	l := Load{Name: name, Open: func(_ context.Context, t *Trial) (Play, error) {
		*d = append(*d, "+"+t.Spec.Name)
		t.Close(func() { *d = append(*d, "-"+t.Spec.Name) })
		return func(context.Context) error {
			*d = append(*d, fmt.Sprint(t.Spec.Name, t.Round))
			t.Record(name, results.P99.Of(1))
			return nil
		}, nil
	}}
	for _, s := range servers {
		l.Servers = append(l.Servers, server.Spec{Name: s})
	}
	return l
}

func TestOrderOfRounds(t *testing.T) {
	f := func(want string, samples int, change func(*Load)) {
		t.Helper()
		var d diary
		l := d.load("load", "a", "b")
		change(&l)
		run, err := Run(t.Context(), Benchmark{Rounds: 3, Loads: []Load{l}}, Options{})
		if got := strings.Join(d, " "); err != nil || got != want || len(run.Benchmarks[0].Samples) != samples {
			t.Errorf("%s, %d samples, %v; want %s, %d", got, len(run.Benchmarks[0].Samples), err, want, samples)
		}
	}
	f("+a a1 -a +b b1 -b +b b2 -b +a a2 -a +a a3 -a +b b3 -b", 6, func(*Load) {})
	f("+a a1 -a +b b1 -b", 2, func(l *Load) { l.Once = true })
	f("+a +b a1 b1 a2 b2 -a -b +a +b a3 b3 -a -b", 6, func(l *Load) { l.Keep = 2 })
	f("+a +b a1 b1 a2 b2 a3 b3 -a -b", 6, func(l *Load) { l.Keep = Always })
	f("+a a1 -a +b b1 -b +a a2 -a +a a3 -a", 4, func(l *Load) {
		l.Skip = func(name string, round int) bool { return name == "b" && round > 1 }
	})
}

// RUNNER-1.
func TestOnlyTheRelayFailsARun(t *testing.T) {
	f := func(spec server.Spec, played, want error, notes int) {
		t.Helper()
		var d diary
		bad := Load{Name: "bad", Servers: []server.Spec{spec}, Open: EachRound(func(context.Context, *Trial) error { return played })}
		run, err := Run(t.Context(), Benchmark{Rounds: 2, Loads: []Load{bad, d.load("good", "a")}}, Options{})
		if !errors.Is(err, want) || len(run.Benchmarks[0].Samples) != 2+notes {
			t.Errorf("%v: %v with %+v; want %v and %d notes", played, err, run.Benchmarks[0].Samples, want, notes)
		}
	}
	f(server.Spec{Name: "ours"}, errors.New("an event is lost"), ErrFailed, 2)
	f(server.Spec{Name: "ours"}, ErrOverloaded, nil, 1)
	f(server.Spec{Name: "missing", Program: server.Bun("bun.js")}, nil, nil, 1)
	f(server.Spec{Name: "crashes", Program: server.Command(func(*server.Server) []string { return []string{"false"} })}, nil, nil, 2)
}

// RUNNER-2.
func TestAnInterruptedRunKeepsItsResults(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var d diary
	run, err := Run(ctx, Benchmark{Rounds: 3, Loads: []Load{d.load("load", "a")}}, Options{Save: func(*results.Run) { cancel() }})
	if got := strings.Join(d, " "); !errors.Is(err, context.Canceled) || got != "+a a1 -a" || len(run.Benchmarks[0].Samples) != 1 {
		t.Errorf("%s, %v, %+v", got, err, run.Benchmarks[0].Samples)
	}
}

func TestADisturbedStepIsRepeated(t *testing.T) {
	defer func(old func() load.Ticks) { readTicks = old }(readTicks)
	f := func(percents []int64, good func(int) bool, wantBest, wantTries int) {
		t.Helper()
		var ticks load.Ticks
		readTicks = func() load.Ticks { return ticks }
		tries := 0
		trial := &Trial{Options: &Options{}}
		best, err := Step(trial, "step", func(func() float64) (int, error) {
			ticks.Total += 100
			ticks.Stolen += percents[tries]
			tries++
			return tries - 1, nil
		}, good)
		if err != nil || best != wantBest || tries != wantTries {
			t.Errorf("%v: try %d of %d counts, %v; want %d of %d", percents, best, tries, err, wantBest, wantTries)
		}
	}
	f([]int64{5}, nil, 0, 1)
	f([]int64{20, 0}, nil, 1, 2)
	f([]int64{20, 10, 30}, nil, 1, 3)
	f([]int64{20, 30}, func(try int) bool { return try == 1 }, 1, 2)
}
