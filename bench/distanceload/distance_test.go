package distanceload

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "serve") {
		os.Exit(testrelay.Serve())
	}
	os.Exit(m.Run())
}

func run(t *testing.T, b runner.Benchmark, peers string) *results.Run {
	t.Helper()
	r, err := runner.Run(t.Context(), b, runner.Options{Options: server.Options{Relay: os.Args[0], Peers: peers}})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func requireFigure(t *testing.T, r *results.Run, load, name string, m results.Measure) {
	t.Helper()
	if r.Benchmarks[0].Series(results.Key{Load: load, Server: name}, m).Median() <= 0 {
		t.Errorf("%s has no %s under %s:\n%s", name, m.Name, load, r.Markdown())
	}
}

// A test has no private network, so the links are left out. Loopback stands in for one.
func TestAQuickRun(t *testing.T) {
	b, err := Benchmark(Quick, []string{"local", "backlog-f*"})
	if err != nil || len(b.Loads) != 2 {
		t.Fatal(len(b.Loads), err)
	}
	backlog := backlogLoad(server.Near, Quick)
	for i := range backlog.Servers {
		backlog.Servers[i].Distance = server.Distance{}
	}
	b.Loads = append(b.Loads, backlog, traffic{busy: 1, eventsPerSecond: 100}.load(farRow, Quick, relayAt(server.Distance{})))
	r := run(t, b, "")
	requireFigure(t, r, "local", relayName, questionP50)
	requireFigure(t, r, farRow, relayName, questionP99)
	requireFigure(t, r, backlog.Name, relayName, readTime)
	requireFigure(t, r, backlog.Name, copyName, readBytes)
	if page := r.Markdown(); !strings.Contains(page, "backlog-far, Sluice, round 1: a link needs a network namespace") {
		t.Errorf("the report does not say why a row is missing:\n%s", page)
	}
}

func TestNATSUnderTheSameLoad(t *testing.T) {
	nats, err := filepath.Abs(natstest.Program(t))
	if err != nil {
		t.Fatal(err)
	}
	l := traffic{busy: 1, quiet: true}.load("local", Quick,
		server.Spec{Name: "nats", Program: server.JetStream(nats)}, server.Spec{Name: syncingName, Program: server.SyncingJetStream(nats)})
	r := run(t, runner.Benchmark{Loads: []runner.Load{l}}, "")
	requireFigure(t, r, "local", "nats", questionP50)
	requireFigure(t, r, "local", syncingName, questionP50)
}

func TestAPatternMustMatchALoad(t *testing.T) {
	for _, pattern := range []string{"nothing", "[", ""} {
		if _, err := Benchmark(Quick, []string{"local", pattern}); !errors.Is(err, runner.ErrOptions) {
			t.Errorf("%q: %v", pattern, err)
		}
	}
}

func TestEventsHaveTheirSize(t *testing.T) {
	for _, size := range []int{smallBytes, largeBytes} {
		s := session{number: askers + publishers, size: size}
		if event := s.appendEvent(nil, 1<<30); len(event) != size || !json.Valid(event) {
			t.Errorf("%d bytes: %s", size, event)
		}
	}
}

// A reader's check enforces DISTANCE-1.
func TestWrongDeliveriesAreNoticed(t *testing.T) {
	f := func(ids, problem string, left int64) {
		t.Helper()
		sessions := []*session{{}, {number: 1}, {number: 2, fleet: 1}}
		sessions[0].owed.Store(2)
		stream := ": a comment\n"
		for id := range strings.FieldsSeq(ids) {
			stream += "data: {" + idPrefix + id + "\"}\n\n"
		}
		err := check(strings.NewReader(stream), 0, sessions, nil)
		if (err == nil) != (problem == "") || (err != nil && !strings.Contains(err.Error(), problem)) || missing(sessions) != left {
			t.Errorf("%s: %v, and %d are missing", ids, err, missing(sessions))
		}
	}
	f("0-0 1-0 0-1", "", 0)
	f("0-0", "", 1)
	f("0-0 0-0", "in place of number 1", 1)
	f("0-1 0-0", "in place of number 0", 2)
	f("0-x", "in place of", 2)
	f("2-0", "foreign", 2)
	f("3-0", "foreign", 2)
}

func FuzzCheck(f *testing.F) {
	f.Add(idPrefix + "0-0\"\n" + idPrefix + "0-1")
	f.Fuzz(func(t *testing.T, stream string) {
		s := &session{}
		_ = check(strings.NewReader(stream), 0, []*session{s}, nil) // most inputs are wrong
		if got := s.received.Load(); got > int64(strings.Count(stream, idPrefix)) {
			t.Errorf("%d events in %q", got, stream)
		}
	})
}
