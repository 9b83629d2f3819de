package fleetload

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/server"
)

// natsCore is how the results name NATS in memory, where it runs without JetStream.
const natsCore = "nats-core"

// shownServers are in the order of the report. Bun comes last: nobody would deploy it, but it
// shows what a server reaches that does nothing else.
var shownServers = []results.Server{
	{Name: sluiceDelay, Title: "Sluice", Color: server.SluiceColor},
	{Name: sluiceSSE, Title: "Sluice, SSE", Color: sluiceSSEColor},
	{Name: sluiceGzip, Title: "Sluice, SSE, gzip", Color: sluiceGzipColor},
	{Name: sluiceNoDelay, Title: "Sluice, no delay", Color: sluiceNoDelayColor},
	{Name: natsName, Title: "NATS JetStream", Color: server.NATSColor},
	{Name: natsCore, Title: "NATS", Color: server.NATSColor},
	{Name: centrifugoName, Title: "Centrifugo", Color: server.CentrifugoColor},
	{Name: bunDelay, Title: "Bun, as a bound", Color: server.BunColor},
	{Name: bunDeflate, Title: "Bun, compression", Color: bunDeflateColor},
	{Name: "bun", Title: "Bun, no delay", Color: server.FloorColor},
}

// layout says how the samples of "fleet" are shown.
func (r *Results) layout() results.Layout {
	m := &stepMeasures
	var highest, fixed, overloaded []string
	var latencies []results.Panel
	for _, f := range forms {
		highest = append(highest, f.title())
		fixed = append(fixed, f.at("*"))
		overloaded = append(overloaded, f.overloaded())
		steps, title := []string{f.step("*")}, f.title()
		if f == Distant {
			title = "Streams, slow sync" // a panel is narrow
		}
		latencies = append(latencies,
			results.Panel{Title: title + ": p99 of questions", Loads: steps, Measure: m.questions, Limit: float64(questionLimit)},
			results.Panel{Title: title + ": p99 of the second fleet", Loads: steps, Measure: m.secondFleet, Limit: float64(questionLimit)},
			results.Panel{Title: title + ": p99 of routine events", Loads: steps, Measure: m.routine, Limit: float64(f.routineLimit())})
	}
	step := []results.Measure{m.serverCores, m.clientCores, m.sent, m.questions, m.secondFleet, m.routine, results.Memory}
	const stepNote = "Memory is resident, and the relay's includes the events of earlier steps, which it keeps for replay."
	bars := func(f Form, size string) results.Panel {
		return results.Panel{Title: f.title() + size, Loads: []string{f.title()}, Measure: results.EventsPerSecond, Detail: results.DeliveriesPerSecond}
	}
	return results.Layout{
		Name: "fleet", Title: "Fan-out and streams", Method: r.method(), Goals: fleetGoals(),
		Tables: []results.Table{
			{Title: "Highest sustained rates", Loads: highest, Measures: []results.Measure{results.EventsPerSecond, results.DeliveriesPerSecond, m.failsAt}},
			{Title: "At the highest rates", Note: stepNote, Loads: highest, Measures: step},
			{
				Title: "Overload", Loads: overloaded,
				Note: fmt.Sprintf("Each server is offered %v times its own highest rate of the round. One agent in %d sends nothing but questions, "+
					"%d a second in all. The client's lag is part of each latency.", overloadFactor, quietEvery, quietQuestions),
				Measures: []results.Measure{results.EventsPerSecond, results.DeliveriesPerSecond, m.share, m.questions, m.secondFleet, m.clientLag, m.faults},
			},
			{
				Title: "At fixed rates", Loads: fixed, Measures: append(slices.Clone(step), m.sustained),
				Note: "Rates are events a second. A row without figures was not tried, because the search had failed at a lower rate.",
			},
			{
				Title: "Writes a second", Loads: fixed, Note: "A server needs those of one that holds each routine event for the whole delay.",
				Measures: append(writeMeasures(writeKinds[len(writeKinds)-1], writeKinds[publishes]), m.pongs, m.writeCalls, m.wakeUps),
			},
			{Title: "Writes a second to one consumer", Loads: fixed, Measures: writeMeasures(writeKinds[followsSession : followsEverything+1]...)},
			{
				Title: "The largest size", Loads: []string{largeTitle},
				Note:     fmt.Sprintf("One step of the teams, with as many consumers as this machine's limits allow, up to %s.", results.Count.Text(maxLarge)),
				Measures: slices.Concat([]results.Measure{results.Consumers, results.EventsPerSecond}, step, []results.Measure{m.sustained}),
			},
		},
		Plots: []results.Plot{
			{
				File: "fleet.svg", Title: "Highest sustained events a second, with TLS", Note: "Bars are medians, and lines span the rounds.",
				Panels: []results.Panel{
					bars(Deployed, fmt.Sprintf(": %s agents and %s consumers", results.Count.Text(float64(r.Shape.Agents)), results.Count.Text(float64(r.Shape.consumers())))),
					bars(Streams, fmt.Sprintf(": %d agents with %d viewers each", r.Streams.Agents, streamViewers)),
					bars(Distant, ""),
				},
			},
			{File: "fleet-latency.svg", Title: "Latency against the rate", Note: "Each line is a server's median round.", X: results.EventsPerSecond, Panels: latencies},
		},
	}
}

// method describes the loads and the servers.
func (r *Results) method() string {
	s := r.Shape
	return strings.Join([]string{
		fmt.Sprintf("- **Teams** is the fan-out: %d agents in %d teams publish single events, and ping after each. Of %d consumers, %d follow a session, %d a team, "+
			"%d all questions and %d everything. Each team is a fleet, three of four consumers offer compression, and the delay is %v. "+
			"In memory, there is one fleet without tokens, pings or compression.",
			s.Agents, s.Teams, s.consumers(), s.OfSession, s.OfTeam, s.OfQuestions, s.OfEverything, delay),
		fmt.Sprintf("- **Streams:** %d agents of one fleet send single events of %d bytes. Each has %d viewers, with a delay of %v and no compression. "+
			"A second fleet, where there is one, asks %d questions a second and sends nothing else.",
			r.Streams.Agents, streamEventBytes, streamViewers, streamDelay, quietQuestions),
		fmt.Sprintf("- **A rate is sustained** if for %v nothing is lost, the p99 of questions is under %v, and that of routine events "+
			"under %v for teams and %v for streams. A delivery is one event sent to one consumer. Client processes: %d, on the same cores.",
			r.Step, questionLimit, routineLimit, streamLimit, r.Clients),
		"- **The servers** have TLS. Sluice has tokens and a history on disk, synced. NATS has its history on disk, not synced, and Centrifugo in memory; " +
			"neither has a delay or compresses. Bun runs a script with the relay's delay that checks and stores nothing. " +
			"bench/rivals/peers/README.md says what is unfair to each side.",
		"- **Over SSE**, consumers follow as the public clients do, with a cursor and a signed token each. With gzip, three of four ask for it.",
	}, "\n")
}

// fleetGoals returns the summary: the ratios to the brokers, and then the goals.
func fleetGoals() (all []results.Goal) {
	m, rate := &stepMeasures, results.EventsPerSecond
	ratio := func(name, title string, of results.Measure, relay string, limit results.Limit, bound float64, rivals ...string) {
		g := results.Goal{Title: name + ": " + title, Measure: of, Of: results.Key{Load: name, Server: relay}, Limit: limit, Bound: bound}
		for _, rival := range rivals {
			g.Against = append(g.Against, results.Key{Load: name, Server: rival})
		}
		all = append(all, g)
	}
	teams, streams := Deployed.title(), Streams.title()
	for _, name := range []string{teams, streams} {
		ratio(name, "events/s against NATS", rate, sluiceDelay, "", 0, natsName)
		ratio(name, "events/s against Centrifugo", rate, sluiceDelay, "", 0, centrifugoName)
		ratio(name, "events/s without a delay, against NATS", rate, sluiceNoDelay, "", 0, natsName)
		ratio(name, "events/s without a delay, against Centrifugo", rate, sluiceNoDelay, "", 0, centrifugoName)
		ratio(name, "events/s without a delay, against with it", rate, sluiceNoDelay, "", 0, sluiceDelay)
	}
	ratio(streams, "events/s against Bun", rate, sluiceDelay, "", 0, bunDelay)
	all = append(all, results.Goal{
		Title: Distant.title() + ": events/s against the plain streams", Measure: rate,
		Of: Distant.key(sluiceDelay), Against: []results.Key{Streams.key(sluiceDelay)},
	})
	ratio(teams, "events/s against Bun", rate, sluiceDelay, results.AtLeast, 1.5, bunDelay, bunDeflate)
	ratio(teams, "events/s over SSE, against WebSockets", rate, sluiceSSE, results.AtLeast, 0.9, sluiceDelay)
	ratio(teams, "events/s over SSE with gzip, against WebSockets", rate, sluiceGzip, results.AtLeast, 0.9, sluiceDelay)
	ratio(streams, "events/s against the better of NATS and Centrifugo", rate, sluiceDelay, results.AtLeast, 2, natsName, centrifugoName)
	ratio(Deployed.at(commonRate), "bytes against Bun without compression", m.sent, sluiceDelay, results.AtMost, 0.6, bunDelay)
	for _, f := range []Form{Deployed, Streams} {
		for _, fixed := range f.fixedRates() {
			ratio(f.at(fixed), "cores against Bun", m.serverCores, sluiceDelay, results.AtMost, 1.15, bunDelay, bunDeflate)
		}
		ratio(f.overloaded(), "share of the highest deliveries/s", m.share, sluiceDelay, results.AtLeast, shareGoal)
		ratio(f.overloaded(), "p99 of the quiet agents' questions", m.questions, sluiceDelay, results.AtMost, float64(quietGoal))
		// A delivery that never arrived has no latency, and may have been a question.
		ratio(f.overloaded(), m.faults.Name, m.faults, sluiceDelay, results.AtMost, 0)
	}
	for _, f := range []Form{Plain, TLS} {
		ratio(f.at(commonRate), "cores against Bun", m.serverCores, sluiceDelay, results.AtMost, 1, bunDelay)
		ratio(f.title(), "events/s against Bun", rate, sluiceDelay, results.AtLeast, 1.1, bunDelay)
	}
	return all
}
