package scenario

import (
	"context"
	"fmt"

	"github.com/sluice-relay/sluice/bench/load"
)

// ceilings are what consumers ask for in a scenario split by ceiling.
var ceilings = []string{"none", "metadata", "redacted", "full"}

// sessions is how many sessions the events of the scenario belong to.
func (s *Scenario) sessions() int { return max(s.Filters, 1) }

// classes returns the consumers of the scenario.
func (s *Scenario) classes(t target) []load.Class {
	var classes []load.Class
	add := func(name string, n int, a ask, stalled bool) {
		a.kind = s.Kind
		c := load.Class{Name: name, Count: n, Kind: s.Kind, RecvBytes: s.RecvBytes, Stalled: stalled}
		if stalled {
			c.RecvBytes = 4 << 10
		}
		t.consumer(&c, a)
		classes = append(classes, c)
	}
	switch {
	case s.Filters > 0:
		for i := range s.Filters {
			a := ask{session: fmt.Sprintf("s%05d", i)}
			add(a.session, s.Consumers/s.Filters, a, false)
		}
	case s.Split == ByCeiling:
		for _, c := range ceilings {
			add(c, s.Consumers/len(ceilings), ask{capture: c}, false)
		}
	default:
		add("all", s.Consumers, ask{}, false)
	}
	if s.Stalled > 0 {
		add("stalled", s.Stalled, ask{}, true)
	}
	return classes
}

// owners returns which classes get an event, nil when all do.
func (s *Scenario) owners() func(event int) []int {
	if s.Filters == 0 {
		return nil
	}
	one := make([]int, 1)
	return func(event int) []int {
		one[0] = event % s.Filters
		return one
	}
}

// fanOut publishes the events of one load and counts their deliveries.
func (s *session) fanOut(ctx context.Context, l Load, m *meter) (Result, error) {
	template, err := newTemplate(l.SizeBytes, s.scenario.sessions())
	if err != nil {
		return Result{}, err
	}
	first := s.events
	s.events += l.Warmup + l.Events
	m.scrapes = l.Name != "" && s.hasAdmin()
	out, err := s.client.Run(ctx, load.Load{
		Publisher: s.target.publisher(template, s.scenario.Filters > 0),
		First:     first, Events: l.Warmup + l.Events, Warmup: l.Warmup,
		Window: l.Window, Batch: l.Batch, Rate: l.Rate,
		Owners: s.scenario.owners(), OnMeasure: m.mark, Timeout: loadTimeout + m.length,
	})
	if err != nil {
		return Result{}, err
	}
	res := s.result(l)
	res.fill(out)
	return res, nil
}
