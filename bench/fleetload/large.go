package fleetload

import (
	"cmp"
	"context"
)

const (
	// largeLabel is the part that measures Large.
	largeLabel = "large"

	// Its size is a multiple of largeStride, and at most maxLarge.
	largeStride, maxLarge = 50, 50_000

	// The relay keeps the last sixteenth of its connections, up to maxReserve, for the fleets
	// that hold fewest (R3502). The teams are equal, so they cannot use those.
	maxReserve = 1024
)

// largeServers leaves out NATS and Centrifugo, whose limit is below the step's rate.
var largeServers = []string{sluiceDelay, bunDelay}

// Large is one step of the form Deployed, with as many consumers as the machine allows.
type Large struct {
	Shape  Shape    `json:"fleet"`
	Curves []*Curve `json:"curves"` // one for each server, with at most one step
}

// mostConsumers returns the size of the largest fleet that fits, up to a bound. If
// none does, it returns the smallest, whose step then names the limit.
func (l limits) mostConsumers(bound, clients int) int {
	for consumers := bound; consumers > MinConsumers; consumers -= largeStride {
		connections := shapeOf(consumers).connections()
		reserve := min(connections/15, maxReserve)
		if _, err := l.fit(connections+reserve, clients); err == nil {
			return consumers
		}
	}
	return MinConsumers
}

// measure runs the step on each server until the context ends. It returns the relay's failure.
func (l *Large) measure(ctx context.Context, o Options, servers []*contestant) (failed error) {
	o.Consumers = readLimits().mostConsumers(o.Large, o.Clients)
	l.Shape = shapeOf(o.Consumers)
	for _, contestant := range servers {
		s := &stage{options: &o, contestant: contestant, form: Deployed, large: true}
		c := &Curve{Server: contestant.name, Form: Deployed, Round: 1}
		err := s.fixed(ctx, c, o.longStep(), []float64{o.usualRate()})
		s.close()
		if ctx.Err() != nil {
			break
		}
		failed = cmp.Or(failed, s.note(c, err))
		l.Curves = append(l.Curves, c)
	}
	return failed
}

// write writes the steps, if the run has any.
func (l *Large) write(p *page) {
	if len(l.Curves) == 0 {
		return
	}
	p.linef("\n## %d consumers\n", l.Shape.consumers())
	p.linef("One step of the teams' load, with %d agents in %d teams: %d connections. That is as many as this machine's limits allow, up to %d consumers.",
		l.Shape.Agents, l.Shape.Teams, l.Shape.connections(), maxLarge)
	var rows []fixedRow
	for _, c := range l.Curves {
		if len(c.Fixed) > 0 {
			rows = append(rows, fixedRow{contestant: Deployed.contestant(c.Server), rate: c.Fixed[0].Rate, at: c.Fixed})
		}
	}
	writeFixed(p, rows)
	for _, c := range l.Curves {
		if c.Note != "" {
			p.linef("\nLeft out, %s: %s.", c.Server, c.Note)
		}
	}
}
