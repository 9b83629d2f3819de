package fleetload

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

// heldStride is the factor by which a rate goes down if it has not held.
const heldStride = 0.9

var searchedRate = results.Measure{Name: "the search's events/s", Unit: results.Count}

// Held finds the highest rate that the relay, NATS and Centrifugo each keep up for some time,
// under one bound for all events. The relay has the settings of "sluice init", and no consumer
// asks for a delay or for compression.
type Held struct {
	Name   string
	Fleet  Fleet         // the last of its Rates, if any, replaces the search
	Form   Form          // Deployed or Streams
	Bound  time.Duration // on the p99 of all deliveries
	Length time.Duration // for which a rate must hold
}

// Load returns it for the runner.
func (h Held) Load() (l runner.Load, err error) {
	if err := h.Fleet.check(); err != nil {
		return l, err
	}
	shape := h.Form.shape(h.Fleet.Consumers)
	h.Fleet.Clients, err = readLimits().fit(shape.connections(), h.Fleet.Clients)
	if err != nil {
		return l, err
	}
	on := func(contestant string) setup {
		return setup{options: &h.Fleet, contestant: h.Form.contestant(contestant), form: h.Form, shape: shape, held: &h}
	}
	l.Name = h.Name
	l.Servers = append(l.Servers, initRelay(shape), on(natsName).spec(), on(centrifugoName).spec())
	l.Open = runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
		return h.measure(ctx, &stage{setup: on(t.Spec.Name), trial: t})
	})
	return l, nil
}

// measure records one server's round.
func (h Held) measure(ctx context.Context, s *stage) error {
	found, err := h.search(ctx, s)
	if err != nil {
		return err
	}
	p, err := descend(found, func(rate float64) (Point, error) { return h.hold(ctx, s, rate) })
	if err != nil {
		return err
	}
	m := &stepMeasures
	values := []results.Value{
		searchedRate.Of(found),
		results.EventsPerSecond.Of(p.Rate),
		results.DeliveriesPerSecond.Of(float64(p.Deliveries) / h.Length.Seconds()),
	}
	if p.Rate > 0 {
		values = append(values, results.P50.Time(p.All.P50), results.P99.Time(p.All.P99), results.Memory.Of(float64(p.MemoryBytes)),
			m.serverCores.Of(p.ServerCores), m.clientCores.Of(p.ClientCores), m.clientLag.Time(p.ClientLag))
	}
	if p.Questions.P99 > 0 {
		values = append(values, m.questions.Time(p.Questions.P99))
	}
	s.trial.Record(h.Name, values...)
	return nil
}

// search returns the highest rate that a short step sustains.
func (h Held) search(ctx context.Context, s *stage) (float64, error) {
	if rates := h.Fleet.Rates; len(rates) > 0 {
		return rates[len(rates)-1], nil
	}
	t := s.trial
	earlier := t.Results().Series(results.Key{Load: h.Name, Server: t.Spec.Name}, searchedRate)
	c := &Curve{Round: t.Round, hasOneBound: true}
	err := s.search(ctx, c, &Curve{Highest: earlier.Median()})
	return c.Highest, err
}

// descend tries a rate, and then ever lower ones. It returns the first step that is sustained, or
// the zero Point if none is (FLEETLOAD-6).
func descend(rate float64, try func(rate float64) (Point, error)) (Point, error) {
	for ; rate >= minRate; rate = math.Floor(heldStride * rate) {
		p, err := try(rate)
		if err != nil || p.sustained() {
			return p, err
		}
	}
	return Point{}, nil
}

// hold offers a rate for the whole length. If it fails, the report says how.
func (h Held) hold(ctx context.Context, s *stage, rate float64) (Point, error) {
	of := offer{rate: rate, length: h.Fleet.Step, searching: true}
	if !s.settled { // a new server first grows its heap and buffers, as it would in the search
		if _, err := s.step(ctx, of); err != nil {
			return Point{}, err
		}
	}
	of.length = h.Length
	of.mayGiveUp = true
	p, err := s.try(ctx, new(Curve), of)
	if err == nil && !p.sustained() {
		s.trial.Note(h.Name, fmt.Sprintf("%.0f events/s did not hold: %s", rate, p.failure()))
	}
	return p, err
}

// failure says why a step under one bound was not sustained.
func (p Point) failure() string {
	cause := "the p99 was " + millis(p.All.P99)
	if !p.complete() {
		cause = p.faults()
	}
	if p.gaveUp > 0 {
		cause += fmt.Sprintf(" after %.0f s", p.gaveUp.Seconds())
	}
	if p.disturbed() {
		cause += fmt.Sprintf(", while the hypervisor took %.0f %% of the time", 100*p.Stolen)
	}
	return fmt.Sprintf("%s; median %s, slowest %s; cores: server %.2f, client %.2f (lag %s)",
		cause, millis(p.All.P50), millis(p.All.Max), p.ServerCores, p.ClientCores, millis(p.ClientLag))
}
