package aepwsload

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
)

// Fan sets the number of subscribers and the load of one round.
type Fan struct {
	Sessions int
	Rounds   int
	Singles  int // events to all subscribers, one in flight
	Bursts   int // bursts of burstEvents events to all subscribers
	Shared   int // bursts whose events each reach 1/targets of the subscribers
	Own      int // bursts whose events each reach one subscriber
}

const (
	// sizeTolerance is the allowed difference in delivery size (AEPWSLOAD-3). An
	// aepws delivery contains the event's number, which grows.
	sizeTolerance = 0.015
	// targets is the number of distinct targets in the Shared load.
	targets = 50
	// burstEvents is the number of events in flight during a burst.
	burstEvents = 32
	// warmup divides a load's size to give the size of its unmeasured warm-up.
	warmup = 4
)

// cost is what one surface's deliveries cost, in microseconds of CPU.
type cost struct {
	single, burst float64 // per delivery, unfiltered
	shared        float64 // per delivery, with shared targets
	own           float64 // per delivery, with one target per subscriber
	ingest        float64 // per event without subscribers
	bytes         float64 // bytes read per delivery
}

// fanOut measures both surfaces of one relay, alternating which goes first.
func (s *suite) fanOut(ctx context.Context, f Fan) error {
	surfaces := [2]*surface{&aepwsSurface, &aepSurface}
	var all [2][]cost
	err := s.p.with(func(r *relay) error {
		var next [2]int // next event number on each surface
		for round := range f.Rounds {
			for turn := range surfaces {
				i := (turn + round) % len(surfaces)
				c, err := r.fanCost(ctx, surfaces[i], f, &next[i])
				if err != nil {
					return fmt.Errorf("%s: %w", surfaces[i].name, err)
				}
				all[i] = append(all[i], c)
				s.Logf("%d sessions, round %d, %s: CPU per delivery: one in flight %.3f us, bursts %.3f us, shared target %.3f us, own target %.2f us, event without subscribers %.2f us; %.0f bytes",
					f.Sessions, round+1, surfaces[i].name, c.single, c.burst, c.shared, c.own, c.ingest, c.bytes)
			}
			if a, b := all[0][round].bytes, all[1][round].bytes; math.Abs(a/b-1) > sizeTolerance {
				return fmt.Errorf("%w: a delivery has %.1f bytes, but %.1f on the other surface", errWrong, a, b)
			}
		}
		return nil
	})
	if err == nil {
		s.reportFan(f, all[0], all[1])
	}
	return err
}

// fanCost measures one round of one surface. It closes its connections because
// the process lacks the descriptors for both surfaces at once.
func (r *relay) fanCost(ctx context.Context, f *surface, o Fan, next *int) (c cost, err error) {
	same := func(client *load.Client) error {
		single, err := r.burst(ctx, client, f, next, o.Singles, 1, nil)
		if err != nil {
			return err
		}
		burst, err := r.burst(ctx, client, f, next, o.Bursts*burstEvents, burstEvents, nil)
		if err != nil {
			return err
		}
		c.single, c.burst = single.perDelivery(), burst.perDelivery()
		c.bytes = float64(single.Bytes) / float64(single.Deliveries)
		return nil
	}
	if err := r.connected(ctx, f, []load.Class{f.class(o.Sessions, false, 0)}, same); err != nil {
		return c, err
	}
	// One class per target.
	classes := func(n int) (all []load.Class) {
		for i := range n {
			all = append(all, f.class(o.Sessions/n, true, i))
		}
		return all
	}
	shared := func(client *load.Client) error {
		got, err := r.burst(ctx, client, f, next, o.Shared*burstEvents, burstEvents, func(event int) int { return event % targets })
		if err == nil {
			c.shared = got.perDelivery()
		}
		return err
	}
	if err := r.connected(ctx, f, classes(targets), shared); err != nil {
		return c, err
	}
	apart := func(client *load.Client) error {
		own, err := r.burst(ctx, client, f, next, o.Own*burstEvents, burstEvents, func(event int) int { return event % o.Sessions })
		if err != nil {
			return err
		}
		// Only the last event of a burst has a subscriber. Its arrival shows that the
		// earlier ones were processed.
		ingest, err := r.burst(ctx, client, f, next, o.Own*burstEvents, burstEvents, func(event int) int {
			if event%burstEvents == burstEvents-1 {
				return event % o.Sessions
			}
			return nobody
		})
		if err != nil {
			return err
		}
		c.own, c.ingest = own.perDelivery(), ingest.perEvent()
		return nil
	}
	return c, r.connected(ctx, f, classes(o.Sessions), apart)
}

// connected calls measure with subscribers of a surface, and closes them.
func (r *relay) connected(ctx context.Context, f *surface, classes []load.Class, measure func(*load.Client) error) error {
	client, err := load.New(load.Options{Addr: r.Addr, Timeout: ioTimeout})
	if err != nil {
		return err
	}
	_, err = client.Connect(ctx, classes)
	if err == nil {
		err = r.awaitIdle(ctx)
	}
	if err == nil {
		err = measure(client)
	}
	client.Close()
	return errors.Join(err, r.awaitIdle(ctx))
}

// burst publishes events in batches, each after the previous one has arrived.
// keyOf selects each event's subscribers, or returns nobody. If it is nil, all
// subscribers get all events.
func (r *relay) burst(ctx context.Context, client *load.Client, f *surface, next *int, events, batch int, keyOf func(int) int) (run, error) {
	warm := max(events/warmup/batch, 1) * batch
	l := load.Load{First: *next, Events: warm + events, Warmup: warm, Window: batch, Batch: batch, Timeout: 10 * ioTimeout}
	*next += l.Events
	if keyOf == nil {
		keyOf = func(int) int { return 0 }
	} else {
		var one [1]int
		l.Owners = func(event int) []int {
			if one[0] = keyOf(event); one[0] == nobody {
				return nil
			}
			return one[:]
		}
	}
	l.Publisher = f.publisher(keyOf)
	return r.drive(ctx, client, l)
}

func (s *suite) reportFan(f Fan, b, n []cost) {
	of := func(all []cost, value func(*cost) float64) (values []float64) {
		for i := range all {
			values = append(values, value(&all[i]))
		}
		return values
	}
	name := fmt.Sprintf("%d sessions, events of %.0f bytes, %d rounds", f.Sessions, harness.Median(of(b, func(c *cost) float64 { return c.bytes })), f.Rounds)
	for _, m := range []struct {
		name  string
		value func(*cost) float64
	}{
		{"`types:[\"*\"]`, one event in flight: CPU per delivery", func(c *cost) float64 { return c.single }},
		{fmt.Sprintf("`types:[\"*\"]`, %d in flight: CPU per delivery", burstEvents), func(c *cost) float64 { return c.burst }},
		{fmt.Sprintf("one of %d targets, %d in flight: CPU per delivery", targets, burstEvents), func(c *cost) float64 { return c.shared }},
		{fmt.Sprintf("one target per session, %d in flight: CPU of an event and its one delivery", burstEvents), func(c *cost) float64 { return c.own }},
		{"CPU per event without subscribers, including the commit", func(c *cost) float64 { return c.ingest }},
	} {
		mine, others := of(b, m.value), of(n, m.value)
		s.Add(name, m.name+", aepws; AEP", "%.3f us; %.3f us", harness.Median(mine), harness.Median(others))
		s.Add(name, "per-round ratio", "%s", harness.Spread(ratios(mine, others)))
	}
}

// ratios divides what was measured in the same round.
func ratios(a, b []float64) (all []float64) {
	for i := range a {
		all = append(all, a[i]/b[i])
	}
	return all
}
