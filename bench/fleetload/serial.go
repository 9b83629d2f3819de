package fleetload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Serial measures the CPU time of an event in the steps that only one core can do
// at a time. It reads them from a CPU profile, so the relay needs no counters.
type Serial struct {
	Client    []string      // the command that runs Client
	Base      string        // the path of a second build, or ""
	Only      []string      // some of serialParts; none means all
	Consumers int           // of the fleet whose agents and subscriptions are used
	Rate      float64       // events per second, in memory
	Length    time.Duration // of the warm-up and of each profile, in whole seconds

	LargeHistoryBytes int64 // for the load with many sessions
}

// The full measurement, and a smoke test with meaningless figures. The warm-up
// fills the replay buffers and the small history, so that measured events also evict.
var (
	StandardSerial = Serial{Consumers: StandardConsumers, Rate: 20_000, Length: 25 * time.Second, LargeHistoryBytes: 16 << 30}
	QuickSerial    = Serial{Consumers: MinConsumers, Rate: 1000, Length: time.Second, LargeHistoryBytes: 1 << 30}
)

// smallHistoryBytes is small enough for the warm-up to fill it.
const smallHistoryBytes = 64 << 20

// The titles of the loads.
const (
	serialInMemory  = "In memory"
	serialSaturated = "With a history, saturated"
	serialMany      = "With many sessions, saturated"
)

// serialParts names the loads, in their order. Immutable.
var serialParts = []string{"memory", "history", "sessions"}

const serialMethod = `The times come from %v of profile after a warm-up as long. A sample is %v.
Different steps can run at the same time, so the longest sets the ceiling. It leaves out the cost of moving locks and counters between many cores.
With a history, the writer and SQLite's lock also wait for the disk: each commit counts as one sync of %s, timed before the load. The syncs of saves are left out.`

// Benchmark returns the measurement. It needs the go command to read the profiles.
func (m Serial) Benchmark() (b runner.Benchmark, _ error) {
	if err := m.validate(); err != nil {
		return b, err
	}
	b.Layout = results.Layout{
		Name: "serial", Title: "Steps that only one core can do",
		Method: fmt.Sprintf(serialMethod, m.Length, sampleTime, units.FormatSize(probeBytes)),
	}
	add := func(part, note string, l runner.Load) {
		if len(m.Only) > 0 && !slices.Contains(m.Only, part) {
			return
		}
		table := results.Table{Title: l.Name, Loads: []string{l.Name + "*"}, Note: note}
		if m.Base != "" {
			base := l.Servers[0].Named("base")
			base.Program = server.Relay(m.Base)
			l.Servers = append(l.Servers, base)
			table.Ratios = []results.Measure{results.CPUPerEvent, storedRate}
			table.Against = results.Key{Server: base.Name}
		}
		b.Tables = append(b.Tables, table)
		b.Loads = append(b.Loads, l)
	}

	shape := m.shape()
	note := fmt.Sprintf("%d agents publish %.0f events a second. Every filter of the fan-out is held, by only %d consumers with a delay of %v.",
		shape.Agents, m.Rate, shape.consumers(), delay)
	add("memory", note, runner.Load{Name: serialInMemory, Servers: []server.Spec{serialRelay(shape)}, Open: m.inMemory})
	for _, s := range []saturation{
		{"history", serialSaturated, shape, smallHistoryBytes, m.Length},
		{"sessions", serialMany, shapeOf(10 * m.Consumers), m.LargeHistoryBytes, m.Length},
	} {
		add(s.part, s.note(), s.load())
	}
	return b, nil
}

func (m Serial) validate() error {
	if !(m.Rate >= 1 && m.Rate <= maxRate) {
		return fmt.Errorf("%w: a rate must be 1 to %d events a second", runner.ErrOptions, maxRate)
	}
	for _, part := range m.Only {
		if !slices.Contains(serialParts, part) {
			return fmt.Errorf("%w: unknown load %q; choose from %s", runner.ErrOptions, part, strings.Join(serialParts, ", "))
		}
	}
	if _, err := exec.LookPath("go"); err != nil {
		return fmt.Errorf("reading the profiles needs Go: %w", err)
	}
	return nil
}

// serialRelay has a replay buffer for each of a shape's sessions.
func serialRelay(shape Shape) server.Spec {
	return server.Sluice(fmt.Sprint("AEP_MAX_SESSIONS=", 2*shape.Agents))
}

// shape keeps the fleet's keys, on which the serial steps depend, and leaves out
// most equal consumers, whose writes would leave CPU for too few events. Those of
// everything have no key, and at this rate a short stall would disconnect them.
func (m Serial) shape() Shape {
	s := shapeOf(m.Consumers)
	s.OfSession = s.Agents
	s.OfTeam = 4 * s.Teams
	s.OfQuestions = 2
	s.OfEverything = 0
	return s
}

// inMemory is the runner.Load.Open of a relay in memory, which gets a fixed rate.
func (m Serial) inMemory(ctx context.Context, t *runner.Trial) (runner.Play, error) {
	part := setup{options: &Fleet{Client: m.Client, Clients: 1}, contestant: Plain.contestant(sluiceDelay), form: Plain, shape: m.shape()}
	s := &stage{setup: part, trial: t}
	publish := func(ctx context.Context) error {
		p, err := s.play(ctx, offer{rate: m.Rate, length: m.Length}, false)
		if err == nil && !p.complete() {
			return fmt.Errorf("%s; if the machine is too slow, lower the rate", p.faults())
		}
		return err
	}
	if err := s.connect(ctx); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		var p cpuProfile
		fetched := make(chan error, 1)
		go func() { fetched <- p.fetch(t, "serial-memory", m.Length) }()
		err := publish(ctx)
		if err := errors.Join(err, <-fetched); err != nil {
			return err
		}
		return p.recordInMemory(ctx, t)
	}, publish(ctx)
}

// cpuProfile is a profile of the relay, and what the relay did meanwhile.
type cpuProfile struct {
	file       string
	indexBytes float64 // of the summaries and the history's index, at the end
	progress
}

// progress is a reading of a relay's counters, or the difference of two.
type progress struct{ events, commits, reloads, seconds float64 }

func progressOf(relay *server.Server) (progress, error) {
	page, err := relay.Page("/metrics")
	if err != nil {
		return progress{}, err
	}
	events, err := process.MetricIn(page, "sluice_ingested_events_total")
	commits, _ := process.MetricIn(page, "sluice_history_batches_total") // absent without a history
	reloads, absent := process.MetricIn(page, "sluice_summaries_reloaded_total")
	if absent != nil {
		reloads = math.NaN() // leaves the figure out of the report
	}
	return progress{events, commits, reloads, float64(time.Now().UnixMicro()) / 1e6}, err
}

// fetch records the profile. It outlasts the relay only if the options ask for profiles.
func (p *cpuProfile) fetch(t *runner.Trial, name string, length time.Duration) error {
	before, err := progressOf(t.Server)
	if err != nil {
		return err
	}
	r, err := relaytest.Get(t.Server.Admin, fmt.Sprint("/debug/pprof/profile?seconds=", int(length.Seconds())), length+time.Minute)
	if err != nil {
		return err
	}
	if r.Status != http.StatusOK {
		return fmt.Errorf("the profile has status %d: %s", r.Status, r.Body)
	}
	after, err := progressOf(t.Server)
	if t.Spec.Name == "base" {
		name += "-base"
	}
	dir := cmp.Or(t.Options.ProfileDir, t.Server.Dir)
	p.file = filepath.Join(dir, name+".cpu.pprof")
	p.progress = progress{after.events - before.events, after.commits - before.commits, after.reloads - before.reloads, after.seconds - before.seconds}
	return errors.Join(err, os.MkdirAll(dir, 0o755), os.WriteFile(p.file, []byte(r.Body), 0o644))
}
