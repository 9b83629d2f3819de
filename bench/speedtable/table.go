package speedtable

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/bench/usersload"
)

// The names of the loads. The last two each stand for all their forms in package usersload.
const (
	oneEvent    = "one-event"
	fanOut      = "fan-out-1s"
	quickFanOut = "fan-out-100ms"
	streams     = "streams"
	quiet       = "quiet"
	deltas      = "deltas"
)

var (
	heavyLoads   = []string{oneEvent, fanOut, quickFanOut, streams}
	serverNames  = []string{"sluice", "nats", "centrifugo"}
	serverTitles = map[string]string{"sluice": "Sluice", "nats": "NATS", "centrifugo": "Centrifugo"}
)

// Table is the benchmark's options.
type Table struct {
	Relay string   // its path
	Only  []string // names of loads and of servers; without any of a kind, all run
	Fleet fleetload.Fleet

	hold     time.Duration // for which a rate must hold
	audience fleetload.Audience
	users    usersload.Users
}

// The usual sizes, and those of a smoke test. The search has no budget, since a rough result
// would err on the low side for whichever server takes longest to restart.
var (
	Standard = Table{
		Fleet:    fleetload.Fleet{Consumers: fleetload.StandardConsumers, Step: fleetload.Standard.Step},
		hold:     30 * time.Second,
		audience: fleetload.Audience{Name: oneEvent, Idle: 4 * time.Second, Events: 100, Rate: 2},
		users:    usersload.Standard,
	}
	Quick = Table{
		Fleet:    fleetload.Fleet{Consumers: fleetload.MinConsumers, Clients: 2, Step: 100 * time.Millisecond, Rates: []float64{100}},
		hold:     300 * time.Millisecond,
		audience: fleetload.Audience{Name: oneEvent, Events: 4, Rate: 20},
		users:    usersload.Quick,
	}
)

// Benchmark returns the loads and servers that t selects.
func (t Table) Benchmark() (b runner.Benchmark, err error) {
	t.audience.Consumers = min(t.Fleet.Consumers, fleetload.StandardConsumers)
	t.users.Relay = t.Relay
	light := t.users.LightLoads()
	loadNames := slices.Clone(heavyLoads)
	for _, l := range light {
		loadNames = append(loadNames, l.Name)
	}
	known := slices.Concat(loadNames, []string{quiet, deltas}, serverNames)
	for _, name := range t.Only {
		if !slices.Contains(known, name) {
			return b, fmt.Errorf("%w: %q is not one of %s", runner.ErrOptions, name, strings.Join(known, ", "))
		}
	}
	b.Layout = t.layout()
	servers := t.selected(serverNames)
	for _, name := range t.selected(loadNames) {
		l, err := t.load(name, light)
		if err != nil {
			return b, err
		}
		l.Servers = slices.DeleteFunc(l.Servers, func(s server.Spec) bool { return !slices.Contains(servers, s.Name) })
		for i, s := range l.Servers {
			l.Servers[i].Title = serverTitles[s.Name]
		}
		b.Loads = append(b.Loads, l)
	}
	return b, nil
}

// selected returns those of the names that t.Only has, with or without their form, or all if it has none of them.
func (t Table) selected(names []string) []string {
	chosen := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		formless, _, _ := strings.Cut(name, "-")
		return !slices.Contains(t.Only, name) && !slices.Contains(t.Only, formless)
	})
	if len(chosen) == 0 {
		return names
	}
	return chosen
}

func (t Table) load(name string, light []runner.Load) (runner.Load, error) {
	held := func(form fleetload.Form, bound time.Duration) (runner.Load, error) {
		return fleetload.Held{Name: name, Fleet: t.Fleet, Form: form, Bound: bound, Length: t.hold}.Load()
	}
	switch name {
	case oneEvent:
		return t.audience.Load()
	case fanOut:
		return held(fleetload.Deployed, time.Second)
	case quickFanOut:
		return held(fleetload.Deployed, 100*time.Millisecond)
	case streams:
		return held(fleetload.Streams, 250*time.Millisecond)
	}
	return light[slices.IndexFunc(light, func(l runner.Load) bool { return l.Name == name })], nil
}

const method = `Sluice has the settings that "sluice init" writes. So it syncs each event to disk before it delivers it, and under load its SLUICE_DELAY holds
routine events back to send them together. All servers have TLS, and share their cores with the client.
No subscriber asks for a delay or for compression. Every delivery is checked, and timed from its scheduled send.

- **one-event:** %[1]s subscribers connect, and are idle for %[2]v. Their memory is the growth of the server's heap and stacks, after a forced
  garbage collection. They then all get %[3]d events of 600 bytes, %[4]g a second. The peak is the largest growth of its resident memory.
- **fan-out:** agents in teams publish single events, and each event is confirmed. Each of %[5]s subscribers follows a session, a team or its questions.
- **streams:** agents send single events of 300 bytes, each to two subscribers.

A rate counts if for %[6]v nothing is lost, and the p99 of all deliveries stays under the row's bound. A search in steps of %[7]v finds the
first rate to try, which then goes down by a tenth until it holds. The notes list each rate that did not.

In these loads, all use WebSockets, NATS has JetStream in files that it does not sync for each event, and Centrifugo has a history in memory.
Neither peer holds events back. bench/rivals/peers/README.md has their settings, and says what is unfair to each side.`

const lightMethod = `In **quiet,** 100 events a second go to 10 subscribers. In **deltas,** 100 streaming sessions each send 100 events a second to two subscribers.
Sluice's subscribers use SSE, NATS speaks its own protocol, and Centrifugo uses WebSockets. Each load has three forms:

- **unstored:** nobody stores. Sluice has SLUICE_HISTORY=0, and NATS has no JetStream.
- **synced:** each event is synced before it is delivered. NATS has JetStream with "sync_interval: always", and its subscribers read from the streams.
  Centrifugo cannot sync.
- **unsynced:** the same JetStream syncs every two minutes, which is its default. Sluice has no such form.

A server does not keep up if its median is over %s in any round, or if a peer has not delivered everything when the client stops waiting.`

func (t Table) layout() results.Layout {
	a := t.audience
	audience := results.Count.Text(float64(a.Consumers))
	cannotSync := map[string]string{"centrifugo": "cannot sync"}
	return results.Layout{
		Name: "table", Title: "The README's table",
		Method: fmt.Sprintf(method, audience, a.Idle, a.Events, a.Rate, results.Count.Text(float64(t.Fleet.Consumers)), t.hold, t.Fleet.Step),
		Tables: []results.Table{
			{Title: "One event to all", Loads: []string{oneEvent}},
			{Title: "Fan-out, with a p99 under 1 s", Loads: []string{fanOut}},
			{Title: "Fan-out, with a p99 under 100 ms", Loads: []string{quickFanOut}},
			{Title: "Streams, with a p99 under 250 ms", Loads: []string{streams}},
			{Title: "Light loads", Note: fmt.Sprintf(lightMethod, results.Nanos.Text(float64(usersload.MaxMedian))), Loads: []string{quiet + "-*", deltas + "-*"}},
		},
		Overview: []results.Row{
			{Title: "One event to " + audience + " subscribers: the p99", Load: oneEvent, Measure: results.P99},
			{Title: "Fan-out: deliveries a second, with a p99 under 1 s", Load: fanOut, Measure: results.DeliveriesPerSecond},
			{Title: "Fan-out: deliveries a second, with a p99 under 100 ms", Load: quickFanOut, Measure: results.DeliveriesPerSecond},
			{Title: "Small streams: events a second, with a p99 under 250 ms", Load: streams, Measure: results.EventsPerSecond},
			{Title: "An idle connection's heap and stacks, with TLS", Load: oneEvent, Measure: fleetload.InUsePerConnection},
			{Title: "A quiet relay, nobody stores: the median latency", Load: quiet + usersload.Unstored, Measure: results.P50},
			{Title: "A quiet relay, each event synced: the median latency", Load: quiet + usersload.Synced, Measure: results.P50, Words: cannotSync},
			{Title: "100 streaming sessions, nobody stores: the median latency", Load: deltas + usersload.Unstored, Measure: results.P50},
			{Title: "100 streaming sessions, each event synced: the median latency", Load: deltas + usersload.Synced, Measure: results.P50, Words: cannotSync},
		},
	}
}
