package fleetload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/scenario"
)

const (
	// The teams' CPU is compared at commonRate, and in the deployed form also at quietRate.
	quietRate, commonRate = 200, 1000

	// maxRepeats is how often a disturbed step is repeated.
	maxRepeats = 2
)

// measure fills in a curve. earlier is the server's median round so far, or nil.
func (s *stage) measure(ctx context.Context, c, earlier *Curve) error {
	defer s.close()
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
	if s.contestant.isVariant {
		return nil
	}
	highest, _ := lastAt(c.Points, c.Highest)
	return s.overload(ctx, c, highest)
}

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
		p, err := s.try(ctx, c, offer{rate: rate, length: length}, false)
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
		p, err := s.try(ctx, c, offer{rate: rate, length: o.Step}, true)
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
	p, err := s.try(ctx, c, overloadOf(highest.Rate, s.options.longStep()), false)
	if err != nil {
		return err
	}
	c.Overload = &Overload{Step: p, Highest: float64(highest.Deliveries) / s.options.Step.Seconds()}
	return nil
}

// try measures a step that the hypervisor does not disturb.
func (s *stage) try(ctx context.Context, c *Curve, of offer, searching bool) (Point, error) {
	p, err := c.undisturbed(searching, func() (Point, error) { return s.step(ctx, of) })
	if errors.Is(err, scenario.ErrUnavailable) {
		err = fmt.Errorf("%s is not installed", s.contestant.title)
	}
	return p, err
}

// planned returns how long a round takes if the search uses its budget, and the server
// keeps its highest rate in the overload. Starting, connecting and doubtful fixed rates
// are not in it.
func (s *stage) planned(round int) time.Duration {
	o := s.options
	likely, _ := s.fixedRates()
	sum := o.warmUpLength() + time.Duration(len(likely))*o.fixedStep() + o.budget(round)
	if s.form.isDeployed() && !s.contestant.isVariant {
		sum += time.Duration(overloadFactor * float64(o.longStep()))
	}
	return sum
}

// undisturbed plays a step, and again while the hypervisor disturbs it. It returns
// the least disturbed, and keeps the others in c. A search takes any step that is
// sustained, since stolen time cannot have helped it. A wrong delivery is an error.
func (c *Curve) undisturbed(searching bool, play func() (Point, error)) (best Point, err error) {
	for try := range 1 + maxRepeats {
		p, err := play()
		if err != nil {
			return p, err
		}
		if p.wrong() > 0 {
			return p, fmt.Errorf("at %.0f events a second: %s", p.Rate, p.faults())
		}
		passed := searching && p.sustained()
		if try == 0 || passed || p.Stolen < best.Stolen {
			best, p = p, best
		}
		if try > 0 {
			c.Discarded = append(c.Discarded, p)
		}
		if passed || !best.disturbed() {
			break
		}
	}
	return best, nil
}
