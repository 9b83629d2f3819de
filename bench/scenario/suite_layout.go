package scenario

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/bench/results"
)

// suiteServers returns the targets of the Suite, in the order of the tables.
func suiteServers() []results.Server {
	return []results.Server{{Name: sluice}, {Name: floor}, {Name: floorCat}}
}

// suiteGroup is a set of loads that share their tables.
type suiteGroup struct {
	title, about string
	loads        []string // patterns
	floor        string   // the target that the others are compared with, if any
	perEvent     bool     // show the rate and the CPU time of events too
}

// suiteGroups has every load once. Immutable.
var suiteGroups = []suiteGroup{
	{
		title: "Fan-out, one event in flight", loads: []string{"fanout-*-one"}, floor: floor,
		about: "The next event is sent once every consumer has received the previous one. The floor is a loop of write(2).",
	},
	{
		title: "Fan-out, saturating in batches of 32", loads: []string{"fanout-*-sat"}, floor: floorCat,
		about: "The floor is a loop of write(2) that joins the events it finds queued.",
	},
	{title: "Small and large events", loads: []string{"size-*"}, floor: floorCat},
	{title: "Paced and light load", loads: []string{"paced-*", "light-*"}, floor: floorCat, about: "Events are sent at a fixed rate."},
	{title: "Filters and ceilings", loads: []string{"filters-*", "ceilings-*"}, perEvent: true},
	{title: "Stalled and slow readers", loads: []string{"stalled-*", "behind-*"}, about: "Latency is that of the healthy consumers."},
	{title: "Reconnecting herd", loads: []string{"herd-*"}},
	{title: "Ingest", loads: []string{"ingest-*"}, perEvent: true, about: "There are no consumers. Latency is the response time of a request."},
	{title: "Idle connections", loads: []string{"idle-*"}},
}

func (g suiteGroup) has(load string) bool {
	return slices.ContainsFunc(g.loads, func(pattern string) bool {
		match, _ := path.Match(pattern, load) // the patterns are valid
		return match
	})
}

// tables returns the group's tables, with a line about each load that has run.
func (g suiteGroup) tables(ran []Result) []results.Table {
	var listed []string
	note := g.about + "\n"
	for _, r := range ran {
		if g.has(r.Scenario) && !slices.Contains(listed, r.Scenario) {
			listed = append(listed, r.Scenario)
			line := strings.Join(strings.Fields(r.Scenario+": "+r.Title), " ")
			note += "\n- " + strings.ReplaceAll(line, "<", "&lt;") // it may come from a file
		}
	}
	cost := results.Table{
		Title: g.title, Note: strings.TrimSpace(note), Loads: g.loads,
		Measures: []results.Measure{results.DeliveriesPerSecond, achieved, results.CPUPerDelivery, connsLost},
	}
	if g.perEvent {
		cost.Measures = append([]results.Measure{results.EventsPerSecond, results.CPUPerEvent}, cost.Measures...)
	}
	if g.floor != "" {
		cost.Ratios, cost.Against = []results.Measure{results.DeliveriesPerSecond, results.CPUPerDelivery}, results.Key{Server: g.floor}
	}
	latency := results.Table{
		Title: g.title + ": latency", Loads: g.loads,
		Measures: []results.Measure{results.P50, p90, results.P99, p999, results.Slowest, healthP99},
	}
	resources := results.Table{
		Title: g.title + ": memory and writes", Loads: g.loads,
		Measures: []results.Measure{results.MemoryPerConnection, results.Memory, allocsPerDelivery, deliveriesPerWrite, shortWrites},
	}
	if g.has("idle-") { // memory is all that it has
		resources.Title, resources.Note = cost.Title, cost.Note
	}
	return []results.Table{cost, latency, resources}
}

// suiteLayout returns the layout of the Suite's report.
func suiteLayout(ran []Result) results.Layout {
	layout := results.Layout{
		Name: "run", Title: "Sluice and the floors", Goals: suiteGoals(), Plots: suitePlots(),
		Method: "Latency is measured from the scheduled send time. CPU is the user and system time of the server's process. " +
			"A round with a wrong delivery has a note in place of its figures.",
	}
	for _, g := range suiteGroups {
		layout.Tables = append(layout.Tables, g.tables(ran)...)
	}
	return layout
}

// suiteGoals returns the rows of the summary.
func suiteGoals() (goals []results.Goal) {
	key := func(load, target string) results.Key { return results.Key{Load: load, Server: target} }
	add := func(title, load string, m results.Measure, against ...results.Key) {
		goals = append(goals, results.Goal{Title: fmt.Sprintf(title, m.Name), Measure: m, Of: key(load, sluice), Against: against})
	}
	for _, size := range []string{"1k", "10k", "19k"} {
		one := "fanout-ws-" + size + "-one"
		add("One event in flight, "+size+": %s against the floor", one, results.CPUPerDelivery, key(one, floor))
	}
	add("32 in flight, 10k: %s against floorcat", "fanout-ws-10k-sat", results.DeliveriesPerSecond, key("fanout-ws-10k-sat", floorCat))
	add("300,000 deliveries/s offered, 1k: %s", "paced-1k", achieved)
	add("300,000 deliveries/s offered, 1k: %s against floorcat", "paced-1k", results.P99, key("paced-1k", floorCat))
	add("10,000 own-session filters: %s", "filters-10k", results.CPUPerEvent)
	add("10,000 own-session filters: %s against 10 filters", "filters-10k", results.CPUPerEvent, key("filters-10", sluice))
	add("100 filters of 100 consumers: %s", "filters-100x100", allocsPerDelivery)
	add("10,000 idle WebSockets: %s", "idle-ws-10k", results.MemoryPerConnection)
	add("10,000 idle SSE streams: %s", "idle-sse-10k", results.MemoryPerConnection)
	add("NDJSON ingest: %s", "ingest-ndjson", results.CPUPerEvent)
	add("20 stalled among 200: the others' %s against none stalled", "stalled-20", results.P99, key("stalled-none", sluice))
	add("5,000 readers slightly behind: %s against readers that keep up", "behind-5k", results.CPUPerDelivery, key("behind-5k-room", sluice))
	return goals
}

func suitePlots() []results.Plot {
	panels := func(loads string, measures ...results.Measure) (all []results.Panel) {
		for _, m := range measures {
			all = append(all, results.Panel{Title: m.Name, Loads: []string{loads}, Measure: m})
		}
		return all
	}
	const one = "fanout-ws-*-one"
	return []results.Plot{
		{File: "latency.svg", Title: "Latency of one event to all WebSocket consumers", X: results.Consumers, Panels: panels(one, results.P50, results.P99)},
		{
			File: "throughput.svg", Title: "Throughput, saturating in batches of 32", X: results.Consumers,
			Panels: panels("fanout-ws-*-sat", results.DeliveriesPerSecond),
		},
		{File: "cpu.svg", Title: "The server's CPU time, with one event in flight", X: results.Consumers, Panels: panels(one, results.CPUPerDelivery)},
		{File: "memory.svg", Title: "Resident memory of 10,000 idle connections", Panels: panels("idle-*", results.MemoryPerConnection)},
	}
}
