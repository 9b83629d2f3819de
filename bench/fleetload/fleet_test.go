package fleetload

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// TestMain lets the test binary be the relay and the client processes.
func TestMain(m *testing.M) {
	switch {
	case slices.Contains(os.Args, "serve"):
		os.Exit(testrelay.Serve())
	case slices.Contains(os.Args, "client"):
		if err := Client(context.Background(), os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	default:
		os.Exit(m.Run())
	}
}

// quickFleet returns a smoke test of these parts, and the options that run it.
func quickFleet(t *testing.T, peers string, only ...string) (Fleet, runner.Options) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	f := Quick
	f.Client, f.Only = []string{self, "client"}, only
	return f, runner.Options{Options: server.Options{Relay: self, Peers: peers}}
}

func runFleet(ctx context.Context, t *testing.T, f Fleet, o runner.Options) (*results.Run, *Results, error) {
	t.Helper()
	r := &Results{}
	b, err := f.benchmarkInto(r)
	if err != nil {
		t.Fatal(err)
	}
	run, err := runner.Run(ctx, b, o)
	if run == nil {
		t.Fatal(err)
	}
	return run, r, err
}

// reportHas checks that a report has these texts, in this order.
func reportHas(t *testing.T, run *results.Run, texts ...string) {
	t.Helper()
	page := run.Markdown()
	rest := page
	for _, want := range texts {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("want %q:\n%s", want, page)
		}
	}
}

// TestQuickRun uses two client processes.
func TestQuickRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f, o := quickFleet(t, dir, "usual", "variants", "plain", "tls")
	run, r, err := runFleet(t.Context(), t, f, o)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range r.Curves {
		_, noStrace := exec.LookPath("strace")
		if !c.Form.contestant(c.Server).isRelay() || c.Form == Distant && noStrace != nil {
			if !strings.Contains(c.Note, "is not installed") {
				t.Errorf("a missing peer: %+v", c)
			}
			continue
		}
		// An event reaches 3 consumers of its session, 38 of its team and, in one fleet of
		// two, 1 of everything.
		readers := int64(41)
		if c.Form.hasStreams() {
			readers = streamViewers
		}
		if p := c.Fixed[0]; !p.complete() || p.Deliveries < 300*readers || (p.Questions.Max == 0) != c.Form.hasStreams() || p.ServerCores == 0 {
			t.Errorf("%s, %s: %+v", c.Server, c.Form, p)
		}
		if p := c.Fixed[0]; p.Writes.toConsumers() == 0 || p.Needed.toConsumers() == 0 || (p.Pongs.Max > 0) != (c.Form == Deployed) {
			t.Errorf("the writes of %s, %s: %+v", c.Server, c.Form, p)
		}
		// A question is delivered only after its sync.
		if got := c.Fixed[0].SecondFleet; (got.Count == 12 && got.P50 >= distantSync) != (c.Form == Distant) {
			t.Errorf("the second fleet of %s, %s: %+v", c.Server, c.Form, got)
		}
		if (c.Overload != nil) != c.Form.isDeployed() {
			t.Fatalf("the overload of %s, %s: %+v", c.Server, c.Form, c.Overload)
		}
		if o := c.Overload; o != nil {
			if p := o.Step; !p.complete() || p.Rate != 1500 || p.Questions.Max == 0 || o.Highest < float64(999*readers) {
				t.Errorf("the overload of %s, %s: %+v", c.Server, c.Form, o)
			}
		}
	}
	if large := r.Large.Curves; len(large) != 2 || !large[0].Fixed[0].complete() || r.Large.Shape.consumers() != 400 || large[1].Note == "" {
		t.Errorf("the large step: %+v", r.Large)
	}

	reportHas(t, run, "| Teams at 1000 | Sluice |", "| Streams at 1000 | Sluice |", "## The largest size", "is not installed")
	if err := run.Write(dir, "fleet", "fleet"); err != nil {
		t.Fatal(err)
	}
	var plot struct {
		Panels []struct {
			Lines []struct{} `xml:"polyline"`
		} `xml:"g"`
	}
	text, _ := os.ReadFile(filepath.Join(dir, "fleet-latency.svg"))
	if err := xml.Unmarshal(text, &plot); err != nil || len(plot.Panels) < 7 || len(plot.Panels[0].Lines) != 4 {
		t.Errorf("%v: %+v", err, plot)
	}
}

func TestAnInterruptedRunKeepsItsResults(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f, o := quickFleet(t, "", "sluice-delay-streams", "sluice-plain")
	o.Save = func(*results.Run) { cancel() }
	_, r, err := runFleet(ctx, t, f, o)
	if !errors.Is(err, context.Canceled) || len(r.Curves) != 1 || len(r.Curves[0].Fixed) != 1 {
		t.Errorf("%v: %+v", err, r)
	}
}

// FLEETLOAD-1.
func TestAStepAfterABacklogGetsANewServer(t *testing.T) {
	t.Parallel()
	f, o := quickFleet(t, "")
	part := setup{options: &f, contestant: Plain.contestant(sluiceNoDelay), form: Plain, shape: shapeOf(f.Consumers)}
	var pids []int
	play := func(ctx context.Context, trial *runner.Trial) error {
		s := &stage{setup: part, trial: trial}
		for _, backlog := range []bool{false, true, false} {
			if _, err := s.try(ctx, new(Curve), offer{rate: quietRate, length: f.Step}); err != nil {
				return err
			}
			pids = append(pids, trial.Server.PID())
			s.settled = !backlog
		}
		return nil
	}
	_, err := runner.Run(t.Context(), runner.Benchmark{Loads: []runner.Load{{Servers: []server.Spec{part.spec()}, Open: runner.EachRound(play)}}}, o)
	if err != nil || pids[0] != pids[1] || pids[1] == pids[2] {
		t.Errorf("%v, processes %v", err, pids)
	}
}

// The sum assumes that each search uses its budget, and that a server keeps its highest rate in
// the overload. Connecting and backlogs add about three minutes to the usual parts.
func TestTheStepsFitTheirTime(t *testing.T) {
	for only, limit := range map[string]time.Duration{usualLabel: 13 * time.Minute, variantsLabel: 5 * time.Minute} {
		f := Standard
		f.Only = []string{only}
		selected, err := f.plan()
		var sum time.Duration
		for _, part := range selected {
			if part.large {
				sum += f.warmUpLength() + f.longStep()
				continue
			}
			likely, _ := (&stage{setup: part}).fixedRates()
			for round := 1; round <= f.Rounds; round++ {
				sum += f.warmUpLength() + time.Duration(len(likely))*f.fixedStep() + f.budget(round)
				if part.hasOverload() {
					sum += time.Duration(overloadFactor * float64(f.longStep()))
				}
			}
		}
		t.Logf("%s: %v", only, sum)
		if err != nil || sum == 0 || sum > limit {
			t.Errorf("%s: %v, %v", only, sum, err)
		}
	}
}

func TestOnlySelectsParts(t *testing.T) {
	for only, want := range map[string]string{
		"sluice":   "sluice-deployed sluice-streams sluice-plain sluice-tls",
		"variants": "sluice-sse-deployed sluice-gzip-deployed sluice-deployed sluice-streams",
		"usual,variants": "sluice-delay-deployed sluice-sse-deployed sluice-gzip-deployed sluice-deployed nats-deployed centrifugo-deployed bun-delay-deployed " +
			"sluice-delay-streams sluice-streams nats-streams centrifugo-streams bun-delay-streams sluice-delay-distant sluice-delay-large bun-delay-large",
		"bun*-tls": "bun-delay-tls bun-tls",
		"deployed": "sluice-delay-deployed sluice-sse-deployed sluice-gzip-deployed sluice-deployed nats-deployed centrifugo-deployed bun-delay-deployed bun-deflate-deployed",
		"": "sluice-delay-deployed nats-deployed centrifugo-deployed bun-delay-deployed " +
			"sluice-delay-streams nats-streams centrifugo-streams bun-delay-streams sluice-delay-distant sluice-delay-large bun-delay-large",
		"streams":          "sluice-delay-streams sluice-streams nats-streams centrifugo-streams bun-delay-streams",
		"nats-plain,nats":  "nats-deployed nats-streams nats-plain nats-tls",
		"large":            "sluice-delay-large bun-delay-large",
		"sluice-delay-tls": "sluice-delay-tls",
	} {
		o := Quick
		o.Only = strings.Fields(strings.ReplaceAll(only, ",", " "))
		selected, err := o.plan()
		var got []string
		for _, s := range selected {
			got = append(got, s.label())
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %v, %v; want %s", only, got, err, want)
		}
	}
}
