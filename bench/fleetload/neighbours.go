package fleetload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	// noisyTeam is the fleet that disturbs the others. It does so with noisyGrant,
	// so that its usual events are counted apart.
	noisyTeam  = 0
	noisyGrant = "noisy"

	// finishTimeout is how long an act that has an end may go on after its step.
	finishTimeout = 20 * time.Second

	memoryEvery = 100 * time.Millisecond
)

// The full table, whose steps have 600 questions, and a smoke test with
// meaningless figures.
var (
	StandardNeighbours = Fleet{Consumers: StandardConsumers, Rounds: 1, Step: 7500 * time.Millisecond}
	QuickNeighbours    = Fleet{Consumers: MinConsumers, Clients: 1, Rounds: 1, Step: 200 * time.Millisecond}
)

// Table is what one fleet's acts cost the other fleets.
type Table struct {
	Shape Shape         `json:"fleet"`
	Step  time.Duration `json:"step_ns"`
	Rows  []Row         `json:"rows"` // each round has a calm one
}

// Row is the step of one act, on a new relay.
type Row struct {
	Act   string `json:"act"`
	Round int    `json:"round"`

	// Of the other fleets.
	Usual      Point  `json:"usual_load"`
	Questions  Sample `json:"questions"`
	Rows       Sample `json:"rows"` // from a question to its row
	Requests   Sample `json:"requests"`
	Exports    Sample `json:"exports"`
	Pages      Sample `json:"pages"`
	EventsLost int    `json:"events_lost"` // of their oldest in the history

	// Of the noisy fleet. Only a flood has rates, in events a second.
	Did     string  `json:"did"`
	Refused int64   `json:"refused"`
	Rate    float64 `json:"events_per_second"`
	Alone   float64 `json:"events_per_second_alone"`
	// AloneDelivered is the rate at which its consumers got them. They may fall behind.
	AloneDelivered float64 `json:"delivered_per_second_alone"`

	GrowthBytes int64         `json:"growth_bytes"` // of the relay's resident memory, at its peak
	ProbeLag    time.Duration `json:"probe_lag_p99_ns"`
	Fault       string        `json:"fault,omitempty"` // why figures are missing
}

// Neighbours returns the benchmark of the acts that f.Only names, or of all. A missed goal is no error.
func (f Fleet) Neighbours() (b runner.Benchmark, err error) {
	selected, err := actsNamed(f.Only)
	if err != nil {
		return b, err
	}
	if err := f.check(); err != nil {
		return b, err
	}
	t := &Table{Shape: shapeOf(f.Consumers), Step: f.Step}
	f.Clients, err = readLimits().fit(t.Shape.connections()+noisySockets(t.Shape), f.Clients)
	b = runner.Benchmark{Layout: results.Layout{Name: "neighbours", Title: "Noisy neighbours", Tables: t.tables()}, Rounds: f.Rounds}
	b.Finish = func(_ *results.Run, own *results.Benchmark) {
		own.Servers = shownServers[:1]
		t.addSamples((*sampleList)(&own.Samples))
	}
	for _, a := range selected {
		b.Loads = append(b.Loads, t.load(&f, a))
	}
	return b, err
}

// actsNamed returns the calm act and those with these names; all for none.
func actsNamed(names []string) ([]act, error) {
	var known []string
	for _, a := range acts {
		known = append(known, a.name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("%w: no row is called %q: name one of %s", runner.ErrOptions, name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(acts), func(a act) bool {
		return len(names) > 0 && a.name != calmAct && !slices.Contains(names, a.name)
	}), nil
}

// load returns the load that adds an act's rows. A relay that breaks under an act gets a row
// that says so. The run fails only if it breaks while calm, or delivers incorrectly.
func (t *Table) load(f *Fleet, a act) runner.Load {
	part := setup{options: f, contestant: Deployed.contestant(sluiceDelay), form: Deployed, shape: t.Shape, act: a.name}
	play := func(ctx context.Context, trial *runner.Trial) error {
		row := Row{Act: a.name, Round: trial.Round}
		err := t.measure(ctx, &stage{setup: part, trial: trial}, a, &row)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			row.Fault = err.Error()
		}
		t.Rows = append(t.Rows, row)
		trial.Logf("%s: p99 of questions %s", a.name, millis(row.Questions.P99))
		if err != nil && a.name == calmAct {
			return err
		}
		return row.Usual.check()
	}
	return runner.Load{Name: a.load(), Servers: []server.Spec{part.spec()}, Open: runner.EachRound(play)}
}

// measure fills in a row. A flood first runs on a relay of its own, which has the
// same consumers but has never seen another fleet publish.
func (t *Table) measure(ctx context.Context, s *stage, a act, row *Row) error {
	if a.floods {
		err := s.deploy(ctx, func(n *noise) (err error) {
			stop := n.start(ctx, a)
			defer stop()
			var deliveries float64
			var readErr error
			row.Alone, deliveries, err = s.noisyRates(func() { readErr = s.read(t.Step / 2) })
			row.AloneDelivered = deliveries / t.Shape.routineReaders()
			return errors.Join(err, readErr)
		})
		if err != nil {
			return fmt.Errorf("alone: %w", err)
		}
	}
	// An act leaves its marks, so a repeat needs a new relay, which runner.Step could not profile.
	step := func(row *Row) error {
		return s.deploy(ctx, func(n *noise) error { return s.disturb(ctx, n, a, t.Step, row) })
	}
	again := *row
	err := step(row)
	if err != nil || !row.Usual.disturbed() || row.Questions.P99 < questionGoal || row.Usual.wrong() > 0 {
		return err
	}
	err = step(&again)
	if err != nil || again.Usual.Stolen < row.Usual.Stolen || again.Usual.wrong() > 0 {
		*row = again
	}
	return err
}

// read has the consumers read for some time, while their agents publish nothing. Consumers
// that did not read would stall, and cost the relay no more writes.
func (s *stage) read(length time.Duration) error {
	o := order{First: s.next, Rate: 1, Start: time.Now(), Linger: length}
	for _, c := range s.clients {
		_ = c.orders.Encode(o) // collect reports a client that has ended
	}
	_, err := s.collect()
	return err
}

// deploy calls use with a new relay. The fleets are connected to it, and have published nothing.
func (s *stage) deploy(ctx context.Context, use func(*noise) error) error {
	if err := s.connect(ctx); err != nil {
		return err
	}
	events, err := newEvents(s.shape)
	if err != nil {
		return err
	}
	n := &noise{caller: newCaller(s.trial.Server), shape: s.shape, events: events}
	defer n.close()
	return use(n)
}

// disturb plays the usual load, the probe and an act together.
func (s *stage) disturb(ctx context.Context, n *noise, a act, length time.Duration, row *Row) error {
	p, err := newProbe(ctx, s, length)
	if err != nil {
		return err
	}
	defer p.close()
	err = s.warmUp(ctx)
	if err != nil {
		return err
	}
	if a.prepare != nil {
		if err := a.prepare(ctx, n); err != nil {
			return fmt.Errorf("preparing: %w", err)
		}
	}
	defer s.trial.Profile(s.label())()
	growth := watchMemory(ctx, s.trial.Server.PID())
	stop := n.start(ctx, a)
	var others sync.WaitGroup
	var playErr, rateErr error
	others.Go(func() { p.run(ctx, row) })
	if a.floods {
		others.Go(func() { row.Rate, _, rateErr = s.noisyRates(func() { pause(ctx, length) }) })
	}
	row.Usual, playErr = s.play(ctx, offer{rate: s.options.usualRate(), length: length}, true)
	others.Wait()
	actErr := stop()
	row.GrowthBytes = growth()
	row.Refused = n.refused.Load()
	if a.counts != "" {
		row.Did = fmt.Sprint(n.done.Load(), " ", a.counts)
	}
	row.EventsLost, err = p.lost(ctx)
	return errors.Join(playErr, rateErr, actErr, err)
}

// noisyRates returns how many events a second the relay accepts from noisyGrant while wait
// runs, and how many deliveries it makes in all.
func (s *stage) noisyRates(wait func()) (events, deliveries float64, err error) {
	before, err := s.counts()
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	wait()
	after, err := s.counts()
	seconds := time.Since(began).Seconds()
	return (after.published - before.published) / seconds, (after.deliveries - before.deliveries) / seconds, err
}

// relayCounts are the events that the relay has accepted from noisyGrant, and all its deliveries.
type relayCounts struct{ published, deliveries float64 }

func (s *stage) counts() (c relayCounts, err error) {
	page, err := relaytest.Get(s.trial.Server.Admin, "/metrics", callTimeout)
	if err != nil {
		return c, err
	}
	published := fmt.Sprintf("sluice_grant_published_events_total{fleet=%q,grant=%q}", name('t', noisyTeam), noisyGrant)
	for metric, count := range map[string]*float64{published: &c.published, "sluice_deliveries_total": &c.deliveries} {
		if _, value, found := strings.Cut(string(page.Body), "\n"+metric+" "); found {
			_, scanErr := fmt.Sscan(value, count)
			err = errors.Join(err, scanErr)
		}
	}
	return c, err
}

// watchMemory samples a process's resident memory until growth is called, which
// returns how far the peak was above the start.
func watchMemory(ctx context.Context, pid int) (growth func() int64) {
	ctx, cancel := context.WithCancel(ctx)
	before, _ := load.RSSBytes(pid) // a relay that has ended fails its row otherwise
	peak := before
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for ctx.Err() == nil {
			pause(ctx, memoryEvery)
			now, _ := load.RSSBytes(pid)
			peak = max(peak, now)
		}
	})
	return func() int64 {
		cancel()
		sampler.Wait()
		return peak - before
	}
}

// pause waits for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
