package fleetload

import (
	"math"
	"slices"
)

const (
	// commonRate is the rate at which all servers' CPU is compared.
	commonRate = 1000

	// The search stays within these rates.
	minRate, maxRate = 50, 1 << 20

	// precision ends the search: four bisections of a doubling.
	precision = 1.05
)

// Curve is the steps of one server on one transport, in the order that they ran.
type Curve struct {
	Server string  `json:"server"`
	TLS    bool    `json:"tls"`
	Round  int     `json:"round"`
	Points []Point `json:"points"`
	Note   string  `json:"note,omitempty"` // why it is missing or ended early

	// Highest is the highest sustained rate, and Failed the next that was tried.
	// Either is 0 if there is none.
	Highest float64 `json:"highest_rate"`
	Failed  float64 `json:"failed_rate"`
}

// add records a step.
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

// at returns the last step at a rate.
func (c *Curve) at(rate float64) (Point, bool) {
	for _, p := range slices.Backward(c.Points) {
		if p.Rate == rate {
			return p, true
		}
	}
	return Point{}, false
}

// nextRate returns the rate that the search tries next, or 0 at its end. It
// doubles or halves the first rate until the limit lies between two steps, and
// then bisects unless it is hurried.
func (c *Curve) nextRate(first float64, hurried bool) float64 {
	switch {
	case len(c.Points) == 0:
		return first
	case c.Failed == 0 && c.Highest < maxRate:
		if p, _ := c.at(c.Highest); p.Questions.P99 > questionLimit/4 {
			return math.Round(math.Sqrt2 * c.Highest) // a collapse would cost a restart
		}
		return 2 * c.Highest
	case c.stumbled():
		return c.Failed
	case c.Highest == 0 && c.Failed/2 >= minRate:
		return math.Round(c.Failed / 2)
	case hurried || c.Highest == 0 || c.Failed <= c.Highest*precision:
		return 0
	case c.Failed < commonRate/2 && c.Failed <= c.Highest*precision*precision: // too few questions for more
		return 0
	}
	return math.Round(math.Sqrt(c.Highest * c.Failed))
}

// stumbled reports whether the last step is the first to fail, and only in its
// tail. It gets a second try, so that one pause of the machine does not halve a result.
func (c *Curve) stumbled() bool {
	last := len(c.Points) - 1
	p := c.Points[last]
	return slices.IndexFunc(c.Points, func(p Point) bool { return !p.sustained() }) == last &&
		p.complete() && p.Questions.P50 < questionLimit/4
}
