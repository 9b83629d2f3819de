package fleetload

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/runner"
)

// The teams' CPU is compared at commonRate, and in the deployed form also at quietRate.
const quietRate, commonRate = 200, 1000

// measure fills in a curve. earlier is the server's median round so far, or nil.
func (s *stage) measure(ctx context.Context, c, earlier *Curve) error {
	o := s.options
	if len(o.Rates) > 0 {
		err := s.fixed(ctx, c, o.Step, o.Rates)
		if err != nil || !o.Overload {
			return err
		}
		return s.overload(ctx, c, c.Fixed[len(c.Fixed)-1])
	}
	// Fixed rates come first, so that an overload leaves nothing behind in them. But one
	// that the server is likely to fail waits for the search, to save a collapse.
	likely, doubtful := s.fixedRates()
	if err := s.fixed(ctx, c, o.fixedStep(), likely); err != nil {
		return err
	}
	if err := s.search(ctx, c, earlier); err != nil {
		c.Unfinished = true
		return err
	}
	if err := s.fixed(ctx, c, o.fixedStep(), c.withinReach(doubtful)); err != nil {
		return err
	}
	// The goals are the relay's. To save time, the other servers are overloaded only once.
	hasHadIt := c.Round > 1 && !s.trial.Spec.Program.IsOurs()
	if !s.hasOverload() || hasHadIt {
		return nil
	}
	highest, _ := lastAt(c.Points, c.Highest)
	return s.overload(ctx, c, highest)
}

// hasOverload reports whether an overload follows the search.
func (s setup) hasOverload() bool { return !s.contestant.isVariant && s.form != Distant }

// fixedRates splits the form's fixed rates after the one at which the search begins.
func (s *stage) fixedRates() (likely, doubtful []float64) {
	for _, rate := range s.form.fixedRates() {
		if rate <= s.contestant.firstRate {
			likely = append(likely, rate)
		} else {
			doubtful = append(doubtful, rate)
		}
	}
	return likely, doubtful
}

// withinReach returns the rates below the one at which the search failed, and
// records the others.
func (c *Curve) withinReach(rates []float64) (within []float64) {
	for _, rate := range rates {
		if c.Failed > 0 && rate >= c.Failed {
			c.Beyond = append(c.Beyond, rate)
		} else {
			within = append(within, rate)
		}
	}
	return within
}

// fixed adds a step at each rate.
func (s *stage) fixed(ctx context.Context, c *Curve, length time.Duration, rates []float64) error {
	for _, rate := range rates {
		p, err := s.try(ctx, c, offer{rate: rate, length: length})
		if err != nil {
			return err
		}
		c.Fixed = append(c.Fixed, p)
	}
	return nil
}

// search finds the highest sustained rate.
func (s *stage) search(ctx context.Context, c, earlier *Curve) error {
	o := s.options
	from, began := origin{s.contestant.firstRate, 2}, time.Now()
	if earlier != nil && earlier.Highest > 0 {
		from = origin{earlier.Highest, precision * precision}
	}
	for {
		rate := c.nextRate(from, o.Budget > 0 && time.Since(began) > o.budget(c.Round))
		if rate == 0 {
			return nil
		}
		p, err := s.try(ctx, c, offer{rate: rate, length: o.Step, searching: true})
		if err != nil {
			return err
		}
		c.add(p)
	}
}

// overload offers a deployed server more than in its highest step, if it has one.
func (s *stage) overload(ctx context.Context, c *Curve, highest Point) error {
	if !s.form.isDeployed() || highest.Deliveries == 0 {
		return nil
	}
	p, err := s.try(ctx, c, overloadOf(highest.Rate, s.options.longStep()))
	if err != nil {
		return err
	}
	c.Overload = &Overload{Step: p, Highest: float64(highest.Deliveries) / s.options.Step.Seconds()}
	return nil
}

// try measures a step that the hypervisor does not disturb, and keeps its other attempts in c.
func (s *stage) try(ctx context.Context, c *Curve, of offer) (Point, error) {
	if err := s.open(ctx); err != nil { // first, so that a profile has only the step
		return Point{}, err
	}
	var attempts []Point
	best, err := runner.Step(s.trial, s.label(), func(func() float64) (Point, error) {
		p, err := s.step(ctx, of)
		attempts = append(attempts, p)
		return p, err
	}, func(p Point) bool {
		// To repeat an incomplete step takes a new server, which a profile cannot follow.
		return (of.searching && p.sustained()) || (!p.complete() && s.trial.Options.ProfileDir != "")
	})
	if err == nil {
		c.Discarded = append(c.Discarded, slices.DeleteFunc(attempts, func(p Point) bool { return p == best })...)
	}
	return best, err
}

// step measures one rate. A wrong delivery is an error.
func (s *stage) step(ctx context.Context, of offer) (Point, error) {
	if err := s.open(ctx); err != nil {
		return Point{}, err
	}
	first := s.next
	p, err := s.play(ctx, of, true)
	if err != nil {
		return p, err
	}
	p.Needed = s.neededWrites(first, of)
	s.trial.Logf("%s: %s", s.title(), p)
	s.settled = p.complete()
	return p, p.check()
}
