package fleetload

import (
	"fmt"
	"slices"
)

// figure is one number of a round. It is 0 if the round does not have it.
type figure func(*Curve) float64

func highestRate(c *Curve) float64 {
	if c.Unfinished {
		return 0
	}
	return c.Highest
}

// atRate returns a figure of the step at a fixed rate, if that step was complete.
func atRate(rate float64, of func(Point) float64) figure {
	return func(c *Curve) float64 {
		if p, ok := lastAt(c.Fixed, rate); ok && p.complete() {
			return of(p)
		}
		return 0
	}
}

func serverCores(p Point) float64 { return p.ServerCores }

func megabytes(p Point) float64 { return p.BytesPerSecond / 1e6 }

// match is a relay and the servers that it is compared with.
type match struct {
	relay   string
	rivals  []string
	against string // names the rivals
}

// goal bounds the ratio of a relay's figure to the better of its rivals'.
type goal struct {
	form   Form
	title  string
	of     figure
	format string
	match
	bound float64
	more  bool // is better
}

var (
	eitherBun    = match{sluiceDelay, []string{bunDelay, bunDeflate}, "Bun"}
	plainBun     = match{sluiceDelay, []string{bunDelay}, "Bun without compression"}
	eitherBroker = match{sluiceDelay, []string{natsName, centrifugoName}, "NATS or Centrifugo"}
	plainStreams = match{sluiceSSE, []string{sluiceDelay}, "Sluice with WebSockets"}
	gzipStreams  = match{sluiceGzip, []string{sluiceDelay}, "Sluice with WebSockets"}

	goals = []goal{
		{Deployed, "highest events/s", highestRate, "%.0f", eitherBun, 1.5, true},
		{Deployed, "highest events/s over SSE", highestRate, "%.0f", plainStreams, 0.9, true},
		{Deployed, "highest events/s over SSE with gzip", highestRate, "%.0f", gzipStreams, 0.9, true},
		{Deployed, "cores at 200 events/s", atRate(quietRate, serverCores), "%.3f", eitherBun, 1.15, false},
		{Deployed, "cores at 1,000 events/s", atRate(commonRate, serverCores), "%.3f", eitherBun, 1.15, false},
		{Deployed, "MB/s at 1,000 events/s", atRate(commonRate, megabytes), "%.1f", plainBun, 0.6, false},
		{Streams, "highest events/s", highestRate, "%.0f", eitherBroker, 2, true},
		{Streams, "cores at 5,000 events/s", atRate(lowStreamRate, serverCores), "%.3f", eitherBun, 1.15, false},
		{Streams, "cores at 15,000 events/s", atRate(highStreamRate, serverCores), "%.3f", eitherBun, 1.15, false},
		{Plain, "cores at 1,000 events/s", atRate(commonRate, serverCores), "%.3f", eitherBun, 1, false},
		{Plain, "highest events/s", highestRate, "%.0f", eitherBun, 1.1, true},
		{TLS, "cores at 1,000 events/s", atRate(commonRate, serverCores), "%.3f", eitherBun, 1, false},
		{TLS, "highest events/s", highestRate, "%.0f", eitherBun, 1.1, true},
	}
)

// asGood reports whether a is at least as good as b.
func (g goal) asGood(a, b float64) bool { return a == b || a > b == g.more }

// compare returns both sides' figures and their ratio, for each round that has both.
func (g goal) compare(r *Results) (own, rival, ratios spread) {
	for _, c := range r.rounds(g.relay, g.form) {
		best := 0.0
		for _, other := range r.Curves {
			isRival := other.Round == c.Round && other.Form == g.form && slices.Contains(g.rivals, other.Server)
			if v := g.of(other); isRival && v > 0 && (best == 0 || g.asGood(v, best)) {
				best = v
			}
		}
		if v := g.of(c); v > 0 && best > 0 {
			own = append(own, v)
			rival = append(rival, best)
			ratios = append(ratios, v/best)
		}
	}
	return own, rival, ratios
}

// writeGoals writes the goals that the run has figures for.
func (r *Results) writeGoals(p *page) {
	head := "\n## Goals\n\nThe relay against another server in the same round, or the better of two. Bun has the same delay as the relay.\n\n" +
		"| Load | Measure | Against | Sluice | The other | Ratio | Goal | Met in |\n|---|---|---|--:|--:|--:|---|---|\n"
	for _, g := range goals {
		own, rival, ratios := g.compare(r)
		if len(ratios) == 0 {
			continue
		}
		met, bound := 0, "at most"
		for _, ratio := range ratios {
			if g.asGood(ratio, g.bound) {
				met++
			}
		}
		if g.more {
			bound = "at least"
		}
		p.linef("%s| %s | %s | %s | %s | %s | %s | %s %.2fx | %d of %d rounds |", head, g.form.title(), g.title, g.against,
			own.text(g.format), rival.text(g.format), ratios.text("%.2fx"), bound, g.bound, met, len(r.rounds(g.relay, g.form)))
		head = ""
	}
}

// spread is a figure of each round.
type spread []float64

// median is the mean of the middle two of an even number. s is not empty.
func (s spread) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

// text returns the median, and the range of several rounds. s is not empty.
func (s spread) text(format string) string {
	if len(s) == 1 {
		return fmt.Sprintf(format, s[0])
	}
	return fmt.Sprintf(format+" ("+format+" to "+format+")", s.median(), slices.Min(s), slices.Max(s))
}
