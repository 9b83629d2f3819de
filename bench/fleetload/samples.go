package fleetload

import (
	"fmt"
	"math"
	"slices"

	"github.com/sluice-relay/sluice/bench/results"
)

// stepMeasures are those of a step, beside the common ones of package results.
var stepMeasures = struct {
	serverCores, clientCores, clientLag, sent, questions, routine, secondFleet, pongs results.Measure
	sustained, faults, failsAt, share, writeCalls, wakeUps                            results.Measure
}{
	serverCores: results.Measure{Name: "server's cores", Unit: results.Number},
	clientCores: results.Measure{Name: "client's cores", Unit: results.Number},
	clientLag:   results.Measure{Name: "client's lag, p99", Unit: results.Nanos},
	sent:        results.Measure{Name: "sent/s", Unit: results.Bytes},
	questions:   results.Measure{Name: "questions, p99", Unit: results.Nanos},
	routine:     results.Measure{Name: "routine, p99", Unit: results.Nanos},
	secondFleet: results.Measure{Name: "second fleet's questions, p99", Unit: results.Nanos},
	pongs:       results.Measure{Name: "pongs, p99", Unit: results.Nanos},
	sustained:   results.Measure{Name: "sustained (1 is yes)", Unit: results.Count},
	faults:      results.Measure{Name: "missing or lost", Unit: results.Count},
	failsAt:     results.Measure{Name: "fails at", Unit: results.Count},
	share:       results.Measure{Name: "share of its highest", Unit: results.Factor},
	writeCalls:  results.Measure{Name: "write calls/s", Unit: results.Count},
	wakeUps:     results.Measure{Name: "wake-ups/s", Unit: results.Count},
}

// writeKinds name the writes of each part, and last those to all consumers.
var writeKinds = [...]string{"to agents", "of a session", "of a team", "of questions", "of everything", "to consumers"}

// writeMeasures returns, for some of writeKinds, the writes that a server makes and those that it needs.
func writeMeasures(kinds ...string) (all []results.Measure) {
	for _, kind := range kinds {
		all = append(all, results.Measure{Name: kind, Unit: results.Count}, results.Measure{Name: kind + ", needed", Unit: results.Count})
	}
	return all
}

// The names of a form's samples. Its title alone names those of the highest rate.
func (f Form) key(contestant string) results.Key {
	return results.Key{Load: f.title(), Server: contestant}
}
func (f Form) at(rate any) string   { return fmt.Sprint(f.title(), " at ", rate) }
func (f Form) overloaded() string   { return f.title() + ", overloaded" }
func (f Form) step(rate any) string { return "Step: " + f.at(rate) }

// sampleList collects samples.
type sampleList []results.Sample

// add leaves out the values that are not finite, as after a division by zero.
func (l *sampleList) add(s results.Sample, values ...results.Value) {
	s.Values = slices.DeleteFunc(values, func(v results.Value) bool { return math.IsNaN(v.Value) || math.IsInf(v.Value, 0) })
	*l = append(*l, s)
}

// sample returns a sample without values.
func (c *Curve) sample(name string, stolen float64, note string) results.Sample {
	s := results.Sample{Key: results.Key{Load: name, Server: c.Server}, Round: c.Round, Stolen: stolen, Note: note}
	if c.Server == natsName && !c.Form.isDeployed() {
		s.Server = natsCore
	}
	return s
}

// benchmark turns the steps into samples.
func (r *Results) benchmark() *results.Benchmark {
	var l sampleList
	for _, c := range r.Curves {
		r.addHighest(&l, c)
		r.addFixed(&l, c)
		if o := c.Overload; o != nil {
			l.add(c.sample(c.Form.overloaded(), o.Step.Stolen, o.Step.note()), append(o.Step.values(),
				results.DeliveriesPerSecond.Of(o.Step.SteadyDeliveries), stepMeasures.share.Of(o.Step.SteadyDeliveries/o.Highest))...)
		}
		if c.Note != "" {
			l.add(c.sample(c.Form.title(), 0, c.Note))
		}
		if c == r.curve(c.Server, c.Form) {
			c.addLine(&l)
		}
	}
	for _, c := range r.Large.Curves {
		for _, p := range c.Fixed {
			l.add(c.sample(largeTitle, p.Stolen, p.note()), append(p.values(), results.Consumers.Of(float64(r.Large.Shape.consumers())))...)
		}
		if c.Note != "" {
			l.add(c.sample(largeTitle, 0, c.Note))
		}
	}
	return &results.Benchmark{Layout: r.layout(), Servers: shownServers, Samples: l}
}

// addHighest adds the step at the highest rate, if a search has ended.
func (r *Results) addHighest(l *sampleList, c *Curve) {
	if len(c.Points) == 0 || c.Unfinished {
		return
	}
	values := []results.Value{results.EventsPerSecond.Of(0)}
	p, found := lastAt(c.Points, c.Highest)
	if found {
		values = p.values()
	}
	values = append(values, results.DeliveriesPerSecond.Of(float64(p.Deliveries)/r.Step.Seconds()))
	failed, found := lastAt(c.Points, c.Failed)
	if found {
		values = append(values, stepMeasures.failsAt.Of(c.Failed))
	}
	// Stolen time cannot have helped the step that was sustained, but may have failed the other.
	l.add(c.sample(c.Form.title(), failed.Stolen, failed.caveat(r.Machine.Cores)), values...)
}

// addFixed adds the steps at fixed rates, with their writes.
func (r *Results) addFixed(l *sampleList, c *Curve) {
	shape := r.Shape
	if c.Form.hasStreams() {
		shape = r.Streams
	}
	// The writes to agents are a sum, and the others are those to one consumer.
	counts := [...]int{1, shape.OfSession, shape.OfTeam, shape.OfQuestions, shape.OfEverything}
	for _, p := range c.Fixed {
		pair := writeMeasures(writeKinds[len(counts)])
		values := append(p.values(), pair[0].Of(p.Writes.toConsumers()), pair[1].Of(p.Needed.toConsumers()), stepMeasures.wakeUps.Of(p.WakeUps))
		for kind, count := range counts {
			pair = writeMeasures(writeKinds[kind])
			values = append(values, pair[0].Of(p.Writes[kind]/float64(count)), pair[1].Of(p.Needed[kind]/float64(count)))
		}
		if p.WriteCalls > 0 {
			values = append(values, stepMeasures.writeCalls.Of(p.WriteCalls))
		}
		l.add(c.sample(c.Form.at(p.Rate), p.Stolen, p.note()), values...)
	}
	for _, rate := range c.Beyond {
		l.add(c.sample(c.Form.at(rate), 0, ""), stepMeasures.sustained.Of(0))
	}
}

// addLine adds the points of the plot of latencies. A step that lost events has no p99.
func (c *Curve) addLine(l *sampleList) {
	points := slices.Concat(c.Fixed, c.Points)
	for _, p := range points {
		if last, _ := lastAt(points, p.Rate); p == last && p.complete() {
			l.add(c.sample(c.Form.step(p.Rate), 0, ""), append(p.latencies(), results.EventsPerSecond.Of(p.Rate))...)
		}
	}
}

// latencies returns the p99 of each kind that the step has.
func (p Point) latencies() []results.Value {
	m := &stepMeasures
	return slices.DeleteFunc([]results.Value{
		m.questions.Time(p.Questions.P99), m.routine.Time(p.Routine.P99), m.secondFleet.Time(p.SecondFleet.P99), m.pongs.Time(p.Pongs.P99),
	}, func(v results.Value) bool { return v.Value == 0 })
}

// values leaves out the cost of an incomplete step, which would flatter the server.
func (p Point) values() []results.Value {
	m, sustained := &stepMeasures, 0.0
	if p.sustained() {
		sustained = 1
	}
	values := append(p.latencies(), results.EventsPerSecond.Of(p.Rate), m.sustained.Of(sustained), m.faults.Of(float64(p.Missing+p.Unanswered+p.ConnsLost)),
		m.clientCores.Of(p.ClientCores), m.clientLag.Time(p.ClientLag), results.Memory.Of(float64(p.MemoryBytes)))
	if p.complete() {
		values = append(values, m.serverCores.Of(p.ServerCores), m.sent.Of(p.BytesPerSecond))
	}
	return values
}

// note is empty for a complete step.
func (p Point) note() string {
	if p.complete() {
		return ""
	}
	return p.faults()
}

// caveat says if the client may have decided that the step failed.
func (p Point) caveat(cores int) string {
	var cause string
	switch {
	case p.Rate == 0:
		return ""
	case p.ServerCores+p.ClientCores >= 0.95*float64(cores):
		cause = "the server and the client filled all cores"
	case p.clientBound():
		cause = "the client may be the limit"
	default:
		return ""
	}
	return fmt.Sprintf("%s: at %.0f events/s, the server used %.2f cores, and the client %.2f with a lag of %s",
		cause, p.Rate, p.ServerCores, p.ClientCores, millis(p.ClientLag))
}
