package fleetload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/scenario"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Serial measures the CPU time of an event in the steps that only one core can do
// at a time. It reads them from a CPU profile, so the relay needs no counters.
type Serial struct {
	Rounds    int
	Consumers int           // of the fleet whose agents and subscriptions are used
	Rate      float64       // events per second, in memory
	Length    time.Duration // of the warm-up and of each profile, in whole seconds
}

// The full measurement, and a smoke test with meaningless figures. The warm-up
// fills the replay buffers and the history, so that measured events also evict.
var (
	StandardSerial = Serial{Rounds: 1, Consumers: StandardConsumers, Rate: 20_000, Length: 25 * time.Second}
	QuickSerial    = Serial{Rounds: 1, Consumers: MinConsumers, Rate: 1000, Length: time.Second}
)

// serialHistory is small enough for the warm-up to fill it.
const serialHistory = "SLUICE_HISTORY=64MiB"

// WithRounds returns a copy that adds up n profiles.
func (m Serial) WithRounds(n int) Serial {
	m.Rounds = n
	return m
}

// Run writes a Markdown report to out. It uses the relay, its environment, the
// client and the progress of o, and needs the go command to read the profiles.
func (m Serial) Run(ctx context.Context, o Options, out io.Writer) error {
	if !(m.Rate >= 1 && m.Rate <= maxRate) {
		return fmt.Errorf("%w: a rate must be 1 to %d events a second", ErrOptions, maxRate)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return fmt.Errorf("reading the profiles needs Go: %w", err)
	}
	dir, err := os.MkdirTemp("", "sluicebench")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	sheet := &harness.Sheet{Progress: o.Progress}
	for _, history := range []bool{false, true} {
		title, record := "in memory", m.record
		if history {
			title, record = "with a history, saturated", m.saturate
		}
		p, err := record(ctx, o, dir)
		if err == nil {
			err = p.addRows(ctx, sheet, title, history)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", title, err)
		}
	}
	shape := m.shape()
	return sheet.WriteReport(out, "Steps that only one core can do", fmt.Sprintf(
		"Values are CPU time per event, from %v of profile after a warm-up of %v; a sample is %v.\n\n"+
			"In memory, %d agents publish %.0f events a second. Every filter of the teams is held, by only %d consumers with a delay of %v.\n"+
			"Different steps can run at the same time, so the longest sets the ceiling. It leaves out the cost of moving locks\n"+
			"and counters between many cores.\n\n"+
			"With %s, synced and full, %d fleets publish the same events as fast as the relay acknowledges them.\n"+
			"There are no consumers, and the publishers run on the same machine.",
		time.Duration(m.Rounds)*m.Length, m.Length, sampleTime, shape.Agents, m.Rate, shape.consumers(), delay, serialHistory, shape.Teams))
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

// record starts a relay in memory, and profiles it under the load.
func (m Serial) record(ctx context.Context, o Options, dir string) (p profiles, err error) {
	shape := m.shape()
	s := &stage{options: &o, contestant: serverNamed(sluiceDelay), form: Plain}
	defer s.close()
	env := append([]string{"SLUICE_DATA=" + dir, fmt.Sprint("AEP_MAX_SESSIONS=", 2*shape.Agents)}, o.Env...)
	if s.process, err = scenario.Launch(ctx, scenario.Options{Relay: o.Relay}, s.contestant.program, false, env...); err != nil {
		return p, err
	}
	if err := s.startClient(ctx, share{Server: s.contestant.name, Form: s.form, Addr: s.process.Addr, Shape: shape, Of: 1}); err != nil {
		return p, err
	}
	if _, err := s.collect(); err != nil {
		return p, err
	}
	var failed error
	o.During = func(_, admin string) { failed = p.fetch(admin, dir, m.Length) }
	for round := range m.Rounds + 1 {
		point, err := s.play(ctx, offer{rate: m.Rate, length: m.Length}, round > 0)
		if err = errors.Join(err, failed); err != nil {
			return p, err
		}
		o.logf("%s", point)
		if !point.complete() {
			return p, fmt.Errorf("%w: %s; if the machine is too slow, lower the rate", ErrRelay, point.faults())
		}
	}
	return p, nil
}

// profiles are CPU profiles of one relay, and what it did meanwhile.
type profiles struct {
	files []string
	progress
}

// progress is a reading of a relay's counters, or a sum of their differences.
type progress struct{ events, commits, seconds float64 }

func progressOf(admin string) (progress, error) {
	page, err := (&process.Relay{Admin: admin}).Page("/metrics")
	if err != nil {
		return progress{}, err
	}
	events, err := process.MetricIn(page, "sluice_ingested_events_total")
	commits, _ := process.MetricIn(page, "sluice_history_batches_total") // absent without a history
	return progress{events, commits, float64(time.Now().UnixMicro()) / 1e6}, err
}

// fetch adds a profile.
func (p *profiles) fetch(admin, dir string, length time.Duration) error {
	before, err := progressOf(admin)
	if err != nil {
		return err
	}
	r, err := relaytest.Get(admin, fmt.Sprint("/debug/pprof/profile?seconds=", int(length.Seconds())), length+time.Minute)
	if err != nil {
		return err
	}
	if r.Status != http.StatusOK {
		return fmt.Errorf("the profile has status %d: %s", r.Status, r.Body)
	}
	after, err := progressOf(admin)
	file := filepath.Join(dir, fmt.Sprint(len(p.files), ".pprof"))
	p.files = append(p.files, file)
	p.events += after.events - before.events
	p.commits += after.commits - before.commits
	p.seconds += after.seconds - before.seconds
	return errors.Join(err, os.WriteFile(file, []byte(r.Body), 0o600))
}
