package aepwsload

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

// Options sets the size of each load.
type Options struct {
	Rounds int // each Fan has its own count
	Fans   []Fan
	Flood  Flood
	Beats  Beats
	Replay Replay
}

// Standard is the full benchmark. Quick is a smoke test with meaningless figures.
var (
	Standard = Options{
		Rounds: 3, Fans: []Fan{{1000, 7, 60, 20, 100, 100}, {10_000, 5, 25, 5, 40, 100}},
		Flood:  Flood{32, 64, 5 * time.Second},
		Beats:  Beats{10_000, 30 * time.Second, 3},
		Replay: Replay{100_000, 100, 200, 6 * time.Second},
	}
	Quick = Options{
		Rounds: 1, Fans: []Fan{{100, 1, 20, 3, 5, 5}},
		Flood:  Flood{4, 16, 300 * time.Millisecond},
		Beats:  Beats{100, time.Second, 2},
		Replay: Replay{2000, 5, 100, 300 * time.Millisecond},
	}
)

// Benchmark measures the aepws surface.
func Benchmark(o Options) runner.Benchmark {
	b := runner.Benchmark{Rounds: o.Rounds, Layout: results.Layout{
		Name: "aepws", Title: "The aep-0.1 binding",
		Method: fmt.Sprintf("Events have about %d bytes. Client and relay share the machine, and CPU time is the relay's.", eventBytes),
		Tables: []results.Table{{
			Title: "Delivery", Note: "On aepws, each event is also committed to the disk.", Loads: []string{"* sessions, *"},
			Ratios: []results.Measure{results.CPUPerDelivery, results.CPUPerEvent}, Against: results.Key{Server: aepSurface.name},
		}, {
			Title: "Acknowledged publishing", Loads: []string{"* publishers, *"},
		}, {
			Title: "The event log alone", Loads: []string{"* appends in flight"},
			Ratios: []results.Measure{results.EventsPerSecond}, Against: results.Key{Server: ownCommits},
		}, {
			Title: "Replay to one subscriber", Loads: []string{"replay of *"},
		}, {
			Title: "Live subscribers during replays", Loads: neighbours[:],
			Note:   fmt.Sprintf("%d subscribers get %.0f events a second. Latency includes the commit.", o.Replay.Live, o.Replay.Rate),
			Ratios: []results.Measure{results.P50, results.P99}, Against: results.Key{Load: besideAnother},
		}, {
			Title: "Heartbeats", Loads: []string{"* idle sessions"},
			Note: fmt.Sprintf("Each session has a ping, its pong and a `session.heartbeat` every %v.", o.Beats.Interval),
		}},
	}}
	for _, f := range o.Fans {
		b.Loads = append(b.Loads, f.load())
	}
	b.Loads = append(b.Loads, o.Flood.relayLoad(), o.Flood.logLoad(), o.Replay.load(), o.Beats.load())
	return b
}
