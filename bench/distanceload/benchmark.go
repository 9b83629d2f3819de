package distanceload

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Sizes says how long the loads take.
type Sizes struct {
	Rounds         int
	WarmUp, Length time.Duration // of a traffic
	Backlog        time.Duration // what a link needs for a backlog at its full bandwidth
}

// The usual sizes, and those of a smoke test.
var (
	Standard = Sizes{Rounds: 3, WarmUp: 2 * time.Second, Length: 3 * time.Second, Backlog: 2 * time.Second}
	Quick    = Sizes{Rounds: 1, WarmUp: 500 * time.Millisecond, Length: 500 * time.Millisecond, Backlog: 100 * time.Millisecond}
)

var (
	questionP50 = results.Measure{Name: "question p50", Unit: results.Nanos}
	questionP99 = results.Measure{Name: "question p99", Unit: results.Nanos}
	readTime    = results.Measure{Name: "time", Unit: results.Nanos}
	readBytes   = results.Measure{Name: "size", Unit: results.Bytes}
)

const (
	ms = time.Millisecond

	relayName, copyName = "sluice", "tcp"
	syncingName         = "nats-syncing"
	firstRow, farRow    = "alone", "question-far"
)

// diskRows are the traffics at full speed.
var diskRows = []struct {
	name       string
	traffic    traffic
	sync, nats time.Duration
	share      float64 // the goal, of the first row's rate
	withPeers  bool
}{
	{name: firstRow, traffic: traffic{busy: 1}},
	{name: "local", traffic: traffic{busy: 1, quiet: true}, share: 0.7},
	{name: "sync-2ms", traffic: traffic{busy: 1, quiet: true}, sync: 2 * ms, share: 0.7, withPeers: true},
	{name: "sync-10ms", traffic: traffic{busy: 1, quiet: true}, sync: 10 * ms, share: 0.7, withPeers: true},
	{name: "sync-10ms-four", traffic: traffic{busy: 4, quiet: true}, sync: 10 * ms, share: 0.7},
	{name: "sync-10ms-alone", traffic: traffic{busy: 1}, sync: 10 * ms, share: 0.7},
	{name: "cluster-2ms", traffic: traffic{busy: 1, quiet: true}, sync: 2 * ms, nats: 2 * ms, share: 0.6},
	{name: "cluster-2ms-forty", traffic: traffic{busy: 40, quiet: true}, sync: 2 * ms, nats: 2 * ms},
	{name: "cluster-30ms", traffic: traffic{busy: 1, quiet: true}, sync: 2 * ms, nats: 30 * ms, share: 0.5},
}

const diskNote = `Forty sockets publish events of 300 bytes as fast as they can, and one reader follows each fleet.
A quiet fleet asks 20 questions a second. In "alone" the busy fleet asks them itself, and in "four" and "forty" there are that many busy fleets.
"sync" adds that time to each sync. A "cluster" has one NATS server that far away, which syncs each write, 2 ms more slowly than this disk.
The cores are those of the measured server alone.

As a peer, NATS has a stream in files for each fleet, which republishes an event once it has stored it. Its clients use plain TCP.
As it comes, it syncs every two minutes. It drops what it cannot queue, so each socket has at most 128 events unacknowledged.
When it syncs each write, each socket has one: more would only delay its deliveries.`

// Benchmark returns the loads whose names match one of the patterns, or all without any.
func Benchmark(sizes Sizes, only []string) (runner.Benchmark, error) {
	b := runner.Benchmark{Rounds: sizes.Rounds, Layout: results.Layout{
		Name: "distance", Title: "Slow disks, a distant NATS and far links",
		Method: "The relay has a history of 1 GiB, a delay of 250 ms and no TLS. Every delivery is checked for loss, repeats and order.",
	}}
	addDisks(&b, sizes)
	addLinks(&b, sizes)
	var names []string
	for _, l := range b.Loads {
		names = append(names, l.Name)
	}
	for _, pattern := range only {
		if !slices.ContainsFunc(names, func(name string) bool { return matches(pattern, name) }) {
			return b, fmt.Errorf("%w: %q matches none of the loads %v", runner.ErrOptions, pattern, names)
		}
	}
	b.Loads = slices.DeleteFunc(b.Loads, func(l runner.Load) bool {
		return len(only) > 0 && !slices.ContainsFunc(only, func(pattern string) bool { return matches(pattern, l.Name) })
	})
	return b, nil
}

func matches(pattern, name string) bool {
	match, _ := path.Match(pattern, name) // a bad pattern matches nothing
	return match
}

func addDisks(b *runner.Benchmark, sizes Sizes) {
	first := results.Key{Load: firstRow, Server: relayName}
	table := results.Table{Title: "Slow disks", Note: diskNote, Ratios: []results.Measure{results.EventsPerSecond}, Against: first}
	for _, row := range diskRows {
		distance := server.Distance{Sync: row.sync, NATS: row.nats}
		servers := []server.Spec{relayAt(distance)}
		if row.withPeers {
			servers = append(servers,
				server.Spec{Name: "nats", Title: "NATS, as it comes", Program: server.JetStream(""), Distance: distance},
				server.Spec{Name: syncingName, Title: "NATS, syncing each write", Program: server.SyncingJetStream(""), Distance: distance})
		}
		b.Loads = append(b.Loads, row.traffic.load(row.name, sizes, servers...))
		table.Loads = append(table.Loads, row.name)

		own := results.Key{Load: row.name, Server: relayName}
		if row.share > 0 {
			b.Goals = append(b.Goals, results.Goal{
				Title: row.name + ": events/s, against " + firstRow, Measure: results.EventsPerSecond,
				Of: own, Against: []results.Key{first}, Limit: results.AtLeast, Bound: row.share,
			})
		}
		if row.traffic.quiet {
			b.Goals = append(b.Goals, results.Goal{
				Title: row.name + ": the quiet fleet's questions, p50", Measure: questionP50,
				Of: own, Limit: results.AtMost, Bound: float64(10*ms + 3*(row.sync+row.nats)),
			})
		}
	}
	b.Tables = append(b.Tables, table)
}

func addLinks(b *runner.Benchmark, sizes Sizes) {
	note := "One reader fetches a history of 4 KB events over SSE, on a new connection. The copy has as many bytes.\n"
	for _, link := range server.Links {
		l := backlogLoad(link, sizes)
		b.Loads = append(b.Loads, l)
		b.Goals = append(b.Goals, results.Goal{
			Title: l.Name + ": time, against a TCP copy", Measure: readTime, Limit: results.AtMost, Bound: 1.2,
			Of: results.Key{Load: l.Name, Server: relayName}, Against: []results.Key{{Load: l.Name, Server: copyName}},
		})
		note += "\n- The " + link.String()
	}
	paced := traffic{busy: 1, eventsPerSecond: 0.4 * server.Far.BitsPerSecond / 8 / largeBytes}
	b.Loads = append(b.Loads, paced.load(farRow, sizes, relayAt(server.Distance{Link: server.Far})))
	b.Tables = append(b.Tables, results.Table{
		Title: "A backlog over a link", Note: note, Loads: []string{"backlog-*"},
		Ratios: []results.Measure{readTime}, Against: results.Key{Server: copyName},
	}, results.Table{
		Title: "Questions on the far link", Loads: []string{farRow},
		Note: "The reader's fleet fills 40 % of the link with events of 4 KB, and also asks. " +
			"A question crosses the link to the relay and back, so it takes at least the round trip of 150 ms.",
	})
}
