package fleetload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Serial measures the CPU time of an event in the steps that only one core can do
// at a time. It reads them from a CPU profile, so the relay needs no counters.
type Serial struct {
	Client    []string      // the command that runs Client
	Consumers int           // of the fleet whose agents and subscriptions are used
	Rate      float64       // events per second, in memory
	Length    time.Duration // of the warm-up and of each profile, in whole seconds
}

// The full measurement, and a smoke test with meaningless figures. The warm-up
// fills the replay buffers and the history, so that measured events also evict.
var (
	StandardSerial = Serial{Consumers: StandardConsumers, Rate: 20_000, Length: 25 * time.Second}
	QuickSerial    = Serial{Consumers: MinConsumers, Rate: 1000, Length: time.Second}
)

// serialHistory is small enough for the warm-up to fill it.
const serialHistory = "SLUICE_HISTORY=64MiB"

// The names of the loads.
const (
	serialInMemory  = "In memory"
	serialSaturated = "With a history, saturated"
)

// Benchmark returns the measurement. It needs the go command to read the profiles.
func (m Serial) Benchmark() (runner.Benchmark, error) {
	if !(m.Rate >= 1 && m.Rate <= maxRate) {
		return runner.Benchmark{}, fmt.Errorf("%w: a rate must be 1 to %d events a second", runner.ErrOptions, maxRate)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return runner.Benchmark{}, fmt.Errorf("reading the profiles needs Go: %w", err)
	}
	shape := m.shape()
	part := setup{options: &Fleet{Client: m.Client, Clients: 1}, contestant: Plain.contestant(sluiceDelay), form: Plain, shape: shape}
	sessions := fmt.Sprint("AEP_MAX_SESSIONS=", 2*shape.Agents)
	stored := server.Sluice(sessions, serialHistory)
	stored.Prepare = part.writeAccess
	return runner.Benchmark{
		Layout: results.Layout{
			Name: "serial", Title: "Steps that only one core can do",
			Method: fmt.Sprintf("The times come from %v of profile after a warm-up as long. A sample is %v.", m.Length, sampleTime),
			Tables: []results.Table{
				{Title: serialInMemory, Loads: []string{serialInMemory + "*"}, Note: fmt.Sprintf(
					"%d agents publish %.0f events a second. Every filter of the teams is held, by only %d consumers with a delay of %v. "+
						"Different steps can run at the same time, so the longest sets the ceiling. It leaves out the cost of moving locks "+
						"and counters between many cores.", shape.Agents, m.Rate, shape.consumers(), delay)},
				{Title: serialSaturated, Loads: []string{serialSaturated + "*"}, Note: fmt.Sprintf(
					"With %s, synced and full, %d fleets publish the same events as fast as the relay acknowledges them. "+
						"There are no consumers, and the publishers run on the same machine.", serialHistory, shape.Teams)},
			},
		},
		Loads: []runner.Load{
			{Name: serialInMemory, Servers: []server.Spec{server.Sluice(sessions)}, Keep: runner.Always, Open: m.inMemory(part)},
			{Name: serialSaturated, Servers: []server.Spec{stored}, Keep: runner.Always, Open: m.saturate},
		},
	}, nil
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

// inMemory returns the runner.Load.Open of a relay in memory, which gets a fixed rate.
func (m Serial) inMemory(part setup) func(context.Context, *runner.Trial) (runner.Play, error) {
	return func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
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
			return p.record(ctx, t, false)
		}, publish(ctx)
	}
}

// cpuProfile is a profile of the relay, and what the relay did meanwhile.
type cpuProfile struct {
	file string
	progress
}

// progress is a reading of a relay's counters, or the difference of two.
type progress struct{ events, commits, seconds float64 }

func progressOf(relay *server.Server) (progress, error) {
	page, err := relay.Page("/metrics")
	if err != nil {
		return progress{}, err
	}
	events, err := process.MetricIn(page, "sluice_ingested_events_total")
	commits, _ := process.MetricIn(page, "sluice_history_batches_total") // absent without a history
	return progress{events, commits, float64(time.Now().UnixMicro()) / 1e6}, err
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
	dir := cmp.Or(t.Options.ProfileDir, t.Server.Dir)
	p.file = filepath.Join(dir, name+".cpu.pprof")
	p.progress = progress{after.events - before.events, after.commits - before.commits, after.seconds - before.seconds}
	return errors.Join(err, os.MkdirAll(dir, 0o755), os.WriteFile(p.file, []byte(r.Body), 0o644))
}
