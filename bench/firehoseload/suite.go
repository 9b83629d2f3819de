package firehoseload

import (
	"fmt"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Options sets the size of each load.
type Options struct {
	Rounds     int // each Fan has its own count
	Fans       []Fan
	Healthy    int // consumers that keep reading
	Stalled    int // consumers that never read
	BoundBytes int // FIREHOSE_REPLAY_BYTES for that load
	Upstream   int // frames from the upstream host
}

// Standard is the full benchmark. Quick is a smoke test with meaningless figures.
var (
	Standard = Options{
		Rounds: 3, Fans: []Fan{{1000, 15, 100, 20, true}, {10_000, 7, 40, 8, false}},
		Healthy: 100, Stalled: 1000, BoundBytes: 16 << 20, Upstream: 200_000,
	}
	Quick = Options{
		Rounds: 1, Fans: []Fan{{200, 2, 50, 5, true}},
		Healthy: 10, Stalled: 50, BoundBytes: 2 << 20, Upstream: 5000,
	}
)

var framesPerSecond = results.Measure{Name: "frames/s", Unit: results.Count}

// Benchmark measures the firehose.
func Benchmark(o Options) runner.Benchmark {
	b := runner.Benchmark{Rounds: o.Rounds, Layout: results.Layout{
		Name: "firehose", Title: "The firehose",
		Method: fmt.Sprintf("Each frame is a `#commit` of %d bytes. Client, relay and upstream host share the machine.", frameBytes),
		Tables: []results.Table{{
			Title: "Delivery", Loads: []string{"* consumers, *"}, Measures: []results.Measure{results.CPUPerDelivery, writesPerBurst},
			Note:   "The floor only writes to all sockets. It sends a burst in one write, and then in about as many as the relay.",
			Ratios: []results.Measure{results.CPUPerDelivery}, Against: results.Key{Server: floorName},
		}, {
			Title: "Stalled consumers", Loads: []string{"* stalled"}, Measures: []results.Measure{framesPerSecond, disconnected},
			Note:   fmt.Sprintf("%d other consumers read bursts of %d frames.", o.Healthy, burstFrames),
			Ratios: []results.Measure{framesPerSecond}, Against: results.Key{Load: stalledName(0)},
		}, {
			Title: "Memory for stalled consumers", Loads: []string{stalledName(o.Stalled)},
			Note:     "The limit is twice the replay limit plus one frame for each consumer. Heap and resident memory are given as their growth.",
			Measures: []results.Measure{memoryLimit, heldBytes, liveHeap, heapToHeld, heapToLimit, resident, heapAfter},
		}, {
			Title: "An upstream host's stream", Loads: []string{"* repositories"},
		}},
	}}
	for _, f := range o.Fans {
		b.Loads = append(b.Loads, f.load())
	}
	b.Loads = append(b.Loads, o.stalledLoad(o.Stalled), o.stalledLoad(0), upstreamLoad(o.Upstream))
	return b
}

// sluice returns a relay whose limits no load reaches, unless env lowers them.
func sluice(env ...string) server.Spec {
	return server.Sluice(append([]string{
		"FIREHOSE_PUBLISH_TOKEN=" + token, "FIREHOSE_MAX_CONSUMERS=15000", fmt.Sprint("FIREHOSE_SEQ_FLOOR=", int64(firstSeq)),
		// Stalled consumers must stay connected.
		"FIREHOSE_PING_MS=3600000", "FIREHOSE_WRITE_TIMEOUT_MS=3600000",
	}, env...)...)
}
