package fleetload

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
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
	StandardNeighbours = Options{Consumers: StandardConsumers, Rounds: 1, Step: 7500 * time.Millisecond}
	QuickNeighbours    = Options{Consumers: MinConsumers, Clients: 1, Rounds: 1, Step: 200 * time.Millisecond}
)

// Table is what one fleet's acts cost the other fleets.
type Table struct {
	Shape Shape         `json:"fleet"`
	Step  time.Duration `json:"step_ns"`
	Rows  []Row         `json:"rows"` // each round begins with the calm one
}

// Row is the step of one act, on a new relay.
type Row struct {
	Act string `json:"act"`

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

// Neighbours measures the acts that o.Only names, or all of them. A missed goal
// is no error. The table is nil with any error but ErrRelay.
func Neighbours(ctx context.Context, o Options) (*Table, error) {
	selected, err := actsNamed(o.Only)
	if err != nil {
		return nil, err
	}
	err = o.check()
	if err != nil {
		return nil, err
	}
	shape := shapeOf(o.Consumers)
	o.Clients, err = readLimits().fit(shape.connections()+noisySockets(shape), o.Clients)
	if err != nil {
		return nil, err
	}
	if _, err := exec.LookPath(o.Relay); err != nil {
		return nil, err
	}
	t := &Table{Shape: shape, Step: o.Step}
	for range o.Rounds {
		err = errors.Join(err, t.addRound(ctx, &o, selected))
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	return t, err
}

// actsNamed returns the calm act and those with these names; all for none.
func actsNamed(names []string) ([]act, error) {
	var known []string
	for _, a := range acts {
		known = append(known, a.name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("%w: no row is called %q: name one of %s", ErrOptions, name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(acts), func(a act) bool {
		return len(names) > 0 && a.name != calmAct && !slices.Contains(names, a.name)
	}), nil
}

// addRound adds a row for each act. A relay that breaks under an act gets a row
// that says so. The error is ErrRelay if it fails while calm or delivers incorrectly.
func (t *Table) addRound(ctx context.Context, o *Options, selected []act) (failed error) {
	for _, a := range selected {
		row := Row{Act: a.name}
		err := t.measure(ctx, o, a, &row)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			row.Fault = err.Error()
		}
		t.Rows = append(t.Rows, row)
		o.logf("%-18s p99 of questions %s; %s", a.name, millis(row.Questions.P99), t.verdict(len(t.Rows)-1))
		if err != nil && a.name == calmAct {
			return fmt.Errorf("%w: %s: %w", ErrRelay, a.name, err)
		}
		if row.Usual.wrong() > 0 {
			failed = errors.Join(failed, fmt.Errorf("%w: %s: %s", ErrRelay, a.name, row.Usual.faults()))
		}
	}
	return failed
}

// measure fills in a row. A flood first runs on a relay of its own, which has the
// same consumers but has never seen another fleet publish.
func (t *Table) measure(ctx context.Context, o *Options, a act, row *Row) error {
	if a.floods {
		err := deploy(ctx, o, a, func(s *stage, n *noise) (err error) {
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
	step := func(row *Row) error {
		return deploy(ctx, o, a, func(s *stage, n *noise) error { return s.disturb(ctx, n, a, t.Step, row) })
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

// deploy calls use with a new relay in the deployed form. The fleets are connected
// to it, and have published nothing.
func deploy(ctx context.Context, o *Options, a act, use func(*stage, *noise) error) error {
	s := &stage{options: o, contestant: serverNamed(sluiceDelay), form: Deployed, act: a.name}
	defer s.close()
	err := s.connect(ctx)
	if err != nil {
		return err
	}
	n, err := newNoise(s)
	if err != nil {
		return err
	}
	defer n.close()
	return use(s, n)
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
	growth := watchMemory(ctx, s.process.PID)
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
	page, err := relaytest.Get(s.process.Admin, "/metrics", callTimeout)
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
