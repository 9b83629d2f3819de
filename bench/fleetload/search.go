package fleetload

import (
	"math"
	"slices"
)

const (
	// The search stays within these rates, and this many steps.
	minRate, maxRate = 50, 1 << 20
	maxSteps         = 20

	// A search ends with this precision, or the rough one if it is hurried.
	precision, roughPrecision = 1.05, 1.2
)

// Curve is the steps of one server in one form and round, in the order that they ran.
type Curve struct {
	hasOneBound bool // so questions do not decide a step

	Server    string  `json:"server"`
	Form      Form    `json:"form"`
	Round     int     `json:"round"`
	Fixed     []Point `json:"fixed"`               // at given rates
	Points    []Point `json:"points"`              // of the search
	Discarded []Point `json:"discarded,omitempty"` // because the hypervisor disturbed them
	Note      string  `json:"note,omitempty"`      // why it is missing or ended early

	// Beyond are the fixed rates that were not tried, because the search failed at or below them.
	Beyond []float64 `json:"fixed_rates_beyond,omitempty"`
	// Unfinished means that an error ended the search, so Highest may be too low.
	Unfinished bool `json:"unfinished,omitempty"`

	// Overload is nil in memory, and if no rate was sustained.
	Overload *Overload `json:"overload,omitempty"`

	// Highest is the highest sustained rate, and Failed the next that was tried.
	// Either is 0 if there is none.
	Highest float64 `json:"highest_rate"`
	Failed  float64 `json:"failed_rate"`
}

// origin is where a search begins, and the factor of its first stride.
type origin struct{ rate, stride float64 }

// add records a step of the search.
func (c *Curve) add(p Point) {
	c.Points = append(c.Points, p)
	if p.sustained() {
		c.Highest = max(c.Highest, p.Rate)
	}
	c.Failed = 0
	for _, p := range c.Points {
		if p.Rate > c.Highest && (c.Failed == 0 || p.Rate < c.Failed) {
			c.Failed = p.Rate
		}
	}
}

// lastAt returns the last step at a rate.
func lastAt(points []Point, rate float64) (Point, bool) {
	for _, p := range slices.Backward(points) {
		if p.Rate == rate {
			return p, true
		}
	}
	return Point{}, false
}

// nextRate returns the rate that the search tries next, or 0 at its end. It strides
// up or down until the limit lies between two steps, and then bisects. It ends
// only below a rate that has failed twice (FLEETLOAD-3).
func (c *Curve) nextRate(from origin, hurried bool) float64 {
	enough := precision
	if hurried {
		enough = roughPrecision
	} else if c.Failed < commonRate/2 && !c.hasOneBound { // too few questions for more
		enough = precision * precision
	}
	switch {
	case len(c.Points) == 0:
		return from.rate
	case len(c.Points) >= maxSteps || c.Highest >= maxRate:
		return 0
	case c.Failed == 0:
		stride := min(2, max(from.stride, c.Highest/from.rate))
		if p, _ := lastAt(c.Points, c.Highest); p.Questions.P99 > questionLimit/4 || p.ServerCores > 0.6 {
			stride = min(stride, math.Sqrt2) // a collapse would cost a restart
		}
		return math.Floor(stride * c.Highest)
	case c.stumbled() && c.failures(c.Failed) < 2:
		return c.Failed
	case c.Highest == 0 && c.Failed >= 2*minRate:
		return math.Ceil(c.Failed / min(2, max(from.stride, from.rate/c.Failed)))
	case c.Highest > 0 && c.Failed > math.Ceil(c.Highest*enough):
		return math.Round(math.Sqrt(c.Highest * c.Failed))
	case c.failures(c.Failed) < 2:
		return c.Failed
	}
	return 0
}

// failures counts the steps that failed at a rate.
func (c *Curve) failures(rate float64) (n int) {
	for _, p := range slices.Concat(c.Points, c.Discarded) {
		if p.Rate == rate && !p.sustained() {
			n++
		}
	}
	return n
}

// stumbled reports whether the last step is the first to fail, and only in its
// tail. It is repeated at once, which saves bisecting below a mere pause.
func (c *Curve) stumbled() bool {
	last := len(c.Points) - 1
	p := c.Points[last]
	return slices.IndexFunc(c.Points, func(p Point) bool { return !p.sustained() }) == last &&
		p.complete() && p.Questions.P50 < questionLimit/4 && p.Routine.P50 < p.form.routineLimit()/2
}
