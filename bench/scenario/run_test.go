package scenario

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// exitVariable makes the test binary a server that ends with the exit code that the
// variable holds.
const exitVariable = "SCENARIO_TEST_AS_SERVER"

func TestMain(m *testing.M) {
	testrelay.Main()
	as := os.Getenv(exitVariable)
	if as == "" {
		os.Exit(m.Run())
	}
	var code int
	_, _ = fmt.Sscan(as, &code)
	fmt.Fprintln(os.Stderr, "for this reason")
	os.Exit(code)
}

// asServer has the test binary run as a server, with a variable for it.
func asServer(t *testing.T, as string) runner.Options {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	name, value, _ := strings.Cut(as, "=")
	t.Setenv(name, value)
	return runner.Options{Options: server.Options{Relay: self}}
}

// runScenarios runs scenarios, and returns their results.
func runScenarios(t *testing.T, o runner.Options, suite []Scenario) ([]Result, error) {
	t.Helper()
	var all []Result
	b, err := benchmarkOf(suite, Selection{}, &o, &all)
	if err != nil {
		t.Fatal(err)
	}
	run, failed := runner.Run(t.Context(), b, o)
	if run == nil {
		t.Fatal(failed)
	}
	return all, failed
}

// wantRows runs a benchmark, and checks that its report matches each pattern.
func wantRows(t *testing.T, b runner.Benchmark, o runner.Options, patterns ...string) {
	t.Helper()
	run, err := runner.Run(t.Context(), b, o)
	if err != nil {
		t.Fatal(err)
	}
	for _, pattern := range patterns {
		if page := run.Markdown(); !regexp.MustCompile(pattern).MatchString(page) {
			t.Errorf("no %s in\n%s", pattern, page)
		}
	}
}

// small scenarios of every kind, with what each of their loads delivers.
func miniatures() (suite []Scenario, deliveries map[string]int64) {
	one := Load{Name: "one", SizeBytes: usual, Events: 20, Warmup: 2, Window: 1}
	with := func(name string) []Load {
		l := one
		l.Name = name
		return []Load{l}
	}
	suite = []Scenario{
		{Name: "ws", Consumers: 20, Loads: []Load{
			one,
			{Name: "sat", SizeBytes: small, Events: 64, Warmup: 32, Window: 32, Batch: 32},
			{Name: "paced", SizeBytes: large, Events: 20, Rate: 200},
		}},
		{Name: "sse", Kind: load.SSE, Consumers: 20, Loads: with("sse")},
		{Name: "filters", Consumers: 20, Filters: 10, Loads: with("filters")},
		{Name: "filters-sse", Kind: load.SSE, Consumers: 20, Filters: 10, Loads: with("filters-sse")},
		{Name: "ceilings", Consumers: 20, Split: ByCeiling, Loads: with("ceilings")},
		{Name: "ceilings-sse", Kind: load.SSE, Consumers: 20, Split: ByCeiling, Loads: with("ceilings-sse")},
		{Name: "stalled", Consumers: 20, Stalled: 3, Loads: append([]Load{{SizeBytes: usual, Events: 100, Window: 10}}, with("stalled")...)},
		{Name: "herd", Kind: load.SSE, Consumers: 20, Loads: []Load{{Name: "herd", Kind: Herd, SizeBytes: usual, Events: 100}}},
		{Name: "ingest", Loads: []Load{{Name: "ingest", Kind: Ingest, SizeBytes: usual, Events: 1000, Warmup: 100, Lines: 100, Conns: 2}}},
		{Name: "idle", Consumers: 20, Settle: time.Millisecond, Loads: []Load{{Name: "idle", Kind: Idle}}},
	}
	for i := range suite {
		suite[i].Targets, suite[i].Rounds = []string{sluice}, 1
	}
	return suite, map[string]int64{
		"one": 400, "sat": 1280, "paced": 400, "sse": 400, "filters": 40, "filters-sse": 40, "ceilings": 400,
		"ceilings-sse": 400, "stalled": 400, "herd": 20 * 80, "ingest": 0, "idle": 0,
	}
}

// Each kind of scenario delivers to the relay's consumers exactly what it says.
func TestMiniatures(t *testing.T) {
	suite, want := miniatures()
	all, err := runScenarios(t, asServer(t, testrelay.Environ()), suite)
	if err != nil {
		t.Fatal(err)
	}
	for i := range all {
		r := &all[i]
		n, known := want[r.Scenario]
		if !known || r.Deliveries != n || r.check() != nil || r.Skipped || r.ConnsLost != 0 {
			t.Errorf("%s: %+v, want %d deliveries", r.Scenario, r, n)
		}
		delete(want, r.Scenario)
		if r.Scenario != "idle" && (r.ServerCPU <= 0 || r.Wall <= 0 || r.Latency.Max <= 0) {
			t.Errorf("%s: CPU %v, wall %v, latency %+v", r.Scenario, r.ServerCPU, r.Wall, r.Latency)
		}
		if r.Scenario == "one" && (r.AllocsPerDelivery == nil || r.Extra["deliveries_per_write"] != 1) {
			t.Errorf("one event in flight: %v, %v", r.AllocsPerDelivery, r.Extra)
		}
		if (r.Scenario == "herd") != (r.Probe != nil) {
			t.Errorf("%s: probe %+v", r.Scenario, r.Probe)
		}
	}
	if len(want) > 0 {
		t.Errorf("no result of %v", want)
	}
}

func TestEachNamedLoadOfTheRelayIsProfiled(t *testing.T) {
	o := asServer(t, testrelay.Environ())
	o.ProfileDir, o.ProfileLength = t.TempDir(), time.Second
	all, err := runScenarios(t, o, []Scenario{{
		Name: "ws", Consumers: 5, Targets: []string{sluice}, Rounds: 1,
		Loads: []Load{{SizeBytes: usual, Events: 5, Window: 1}, {Name: "one", SizeBytes: usual, Events: 20, Rate: 100}},
	}})
	if err != nil || len(all) != 1 || all[0].Events != 20 {
		t.Fatalf("%+v, %v", all, err)
	}
	files, _ := filepath.Glob(filepath.Join(o.ProfileDir, "*.cpu.pprof"))
	if len(files) != 1 || filepath.Base(files[0]) != "one.cpu.pprof" {
		t.Errorf("profiles: %v", files)
	}
	if got := (Load{Events: 20}).longer(time.Second/4, time.Second).Events; got != 100 {
		t.Errorf("the longer load has %d events", got)
	}
}

// A server that fails is told of, and the others go on; that it is the relay
// makes the run fail.
func TestFailures(t *testing.T) {
	f := func(exit string, target string, failed bool, note string) {
		t.Helper()
		o := asServer(t, exitVariable+"="+exit)
		o.Rivals = o.Relay
		suite := []Scenario{
			{Name: "a", Consumers: 2, Targets: []string{target}, Rounds: 2, Loads: []Load{{Name: "a", SizeBytes: usual, Events: 1}}},
		}
		all, err := runScenarios(t, o, suite)
		if errors.Is(err, runner.ErrFailed) != failed || !failed && err != nil {
			t.Errorf("exit %s of %s: %v", exit, target, err)
		}
		if len(all) == 0 {
			t.Fatalf("exit %s of %s: no result", exit, target)
		}
		for _, r := range all {
			if !r.Skipped || !strings.Contains(r.Note, note) || r.Deliveries != 0 {
				t.Errorf("exit %s of %s: %+v, want a note of %q", exit, target, r, note)
			}
		}
	}
	f("1", floor, false, "ended: for this reason")
	f("1", sluice, true, "for this reason")
}

func TestEveryKindOfWrongDeliveryIsAnError(t *testing.T) {
	for _, out := range []load.Outcome{{Lost: 1}, {Repeated: 1}, {Disordered: 1}, {Foreign: 1}, {Corrupt: 1}} {
		out.Latency, out.LastLatency = new(load.Histogram), new(load.Histogram)
		var res Result
		res.fill(out)
		if !errors.Is(res.check(), errWrongDeliveries) {
			t.Errorf("%+v passes", out)
		}
	}
	if (&Result{FailedCalls: 1}).check() == nil || (&Result{ConnsLost: 1}).check() != nil {
		t.Error("a failed request is a fault, and a lost connection is none")
	}
}
