package fleetload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/scenario"
)

const (
	// The fleet's CPU is compared at commonRate, and in the deployed form also at quietRate.
	quietRate, commonRate = 200, 1000

	// maxRepeats is how often a disturbed step is repeated.
	maxRepeats = 2
)

// measure fills in a curve. earlier is the server's median round so far, or nil.
func (s *stage) measure(ctx context.Context, c, earlier *Curve) error {
	defer s.close()
	o := s.options
	step := func(rate float64, length time.Duration, searching bool) (Point, error) {
		p, err := c.undisturbed(searching, func() (Point, error) { return s.step(ctx, rate, length) })
		if errors.Is(err, scenario.ErrUnavailable) {
			err = fmt.Errorf("%s is not installed", s.server.title)
		}
		return p, err
	}
	fixed := func(length time.Duration, rates ...float64) error {
		for _, rate := range rates {
			p, err := step(rate, length, false)
			if err != nil {
				return err
			}
			c.Fixed = append(c.Fixed, p)
		}
		return nil
	}
	if len(o.Rates) > 0 {
		return fixed(o.Step, o.Rates...)
	}
	// These come first, so that an overload leaves nothing behind in them.
	if err := fixed(2*o.Step, s.form.fixedRates()...); err != nil {
		return err
	}
	from, began := origin{s.server.firstRate, 2}, time.Now()
	if earlier != nil && earlier.Highest > 0 {
		from = origin{earlier.Highest, precision * precision}
	}
	for {
		rate := c.nextRate(from, o.Budget > 0 && time.Since(began) > o.Budget)
		if rate == 0 {
			return nil
		}
		p, err := step(rate, o.Step, true)
		if err != nil {
			return err
		}
		c.add(p)
	}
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
