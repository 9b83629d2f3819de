package scenario

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

// Sizes of events, in bytes of text.
const (
	small = 200
	usual = 600
	large = 16 << 10
)

// burst is how many events a saturating load publishes at once.
const burst = 32

// The names of the targets.
const (
	sluice   = "sluice"
	floor    = "floor"    // one write(2) per event
	floorCat = "floorcat" // the same, queued events in one write
	bunName  = "bun"      // only in TLSCost
)

// Suite returns all scenarios, in the order in which they run.
func Suite() []Scenario {
	var s []Scenario
	s = append(s, fanOut(load.WebSocket, 1000, 200, 24, 3)...)
	s = append(s, fanOut(load.WebSocket, 5000, 30, 6, 2)...)
	s = append(s, fanOut(load.WebSocket, 10_000, 20, 4, 3)...)
	s = append(s, fanOut(load.WebSocket, 19_000, 10, 3, 3)...)
	s = append(s, fanOut(load.SSE, 1000, 200, 0, 1)...)
	s = append(s, fanOut(load.SSE, 10_000, 20, 4, 1)...)
	s = append(s, sizes()...)
	s = append(s, paced()...)
	s = append(s, filtered()...)
	s = append(s, slow()...)
	s = append(s, herd())
	s = append(s, ingest())
	return append(s, idle()...)
}

// fanOut sends one stream to n consumers, singly and in batches. Each load gets
// fresh connections, because earlier traffic changes the kernel's cost of a
// write.
func fanOut(kind load.Kind, n, events, bursts, rounds int) []Scenario {
	name := fmt.Sprintf("fanout-%s-%dk", protocol(kind), n/1000)
	one := Scenario{
		Name: name + "-one", Kind: kind, Consumers: n, Rounds: rounds, Quick: n == 1000,
		Targets: []string{sluice, floor},
		Loads: []Load{{
			Name: name + "-one", Title: fmt.Sprintf("%d %s consumers, one event in flight", n, title(kind)),
			SizeBytes: usual, Events: events, Warmup: 3, Window: 1,
		}},
	}
	sat := Scenario{
		Name: name + "-sat", Kind: kind, Consumers: n, Rounds: rounds, Quick: n == 1000,
		Targets: []string{sluice, floorCat},
		Loads: []Load{{
			Name: name + "-sat", Title: fmt.Sprintf("%d %s consumers, saturating in batches of %d", n, title(kind), burst),
			SizeBytes: usual, Events: bursts * burst, Warmup: burst, Window: burst, Batch: burst,
		}},
	}
	switch {
	case kind == load.SSE && n == 1000:
		one.Targets = one.Targets[:1]
		return []Scenario{one}
	case kind == load.SSE:
		one.Targets = one.Targets[:1]
		sat.Targets = sat.Targets[:1]
	case n == 10_000: // the summary uses it
		one.Rounds = 7
		sat.Rounds = 7
	}
	return []Scenario{one, sat}
}

// sizes are the other sizes of events.
func sizes() []Scenario {
	targets := []string{sluice, floorCat}
	return []Scenario{
		{
			Name: "size-small-10k", Consumers: 10_000, Rounds: 1, Targets: targets,
			Loads: []Load{{
				Name: "size-small-10k-sat", Title: "10000 WebSocket consumers, events of 200 bytes, saturating",
				SizeBytes: small, Events: 8 * burst, Warmup: burst, Window: burst, Batch: burst,
			}},
		},
		{
			Name: "size-large-1k", Consumers: 1000, Rounds: 1, Targets: targets,
			Loads: []Load{{
				Name: "size-large-1k-sat", Title: "1000 WebSocket consumers, events of 16 KiB, saturating",
				SizeBytes: large, Events: 4 * burst, Warmup: burst, Window: burst, Batch: burst,
			}},
		},
	}
}

// paced returns the fixed-rate loads.
func paced() []Scenario {
	return []Scenario{
		{
			Name: "paced-1k", Consumers: 1000, Rounds: 3, Targets: []string{sluice, floorCat}, Quick: true,
			Loads: []Load{{
				Name: "paced-1k", Title: "1000 WebSocket consumers, 300 events/s by schedule",
				SizeBytes: usual, Events: 1200, Warmup: 150, Rate: 300,
			}},
		},
		{
			Name: "light-1k", Consumers: 1000, Rounds: 1, Targets: []string{sluice, floor},
			Loads: []Load{{
				Name: "light-1k", Title: "1000 WebSocket consumers, 10 events/s by schedule",
				SizeBytes: usual, Events: 40, Warmup: 5, Rate: 10,
			}},
		},
	}
}

// filtered are loads where not everyone gets everything.
func filtered() []Scenario {
	const own = 10
	each := func(name string, n int) Scenario {
		return Scenario{
			Name: name, Consumers: n, Filters: n, Rounds: 3, Targets: []string{sluice}, Quick: n == 10,
			Loads: []Load{{
				Name: name, Title: fmt.Sprintf("%d consumers, each with its own session filter, batches of %d", n, own),
				// The first event of a session costs its buffer. With more in
				// flight than consumers, one write would carry several events.
				SizeBytes: usual, Events: 20_000, Warmup: 10_000, Window: own, Batch: own,
			}},
		}
	}
	return []Scenario{
		each("filters-10k", 10_000), each("filters-10", own),
		{
			Name: "filters-100x100", Consumers: 10_000, Filters: 100, Rounds: 1, Targets: []string{sluice},
			Loads: []Load{{
				Name: "filters-100x100", Title: "100 session filters of 100 consumers each, 32 events in flight",
				SizeBytes: usual, Events: 8000, Warmup: 500, Window: burst,
			}},
		},
		{
			Name: "ceilings-mixed", Consumers: 10_000, Split: ByCeiling, Rounds: 1, Targets: []string{sluice},
			Loads: []Load{{
				Name: "ceilings-mixed", Title: "10000 consumers, a quarter each with one of the four capture ceilings, saturating",
				SizeBytes: usual, Events: 8 * burst, Warmup: burst, Window: burst, Batch: burst,
			}},
		},
	}
}

// slow returns the loads whose consumers cannot keep up.
func slow() []Scenario {
	stalled := func(name, beside string, n int) Scenario {
		return Scenario{
			Name: name, Consumers: 200, Stalled: n, Rounds: 5, Targets: []string{sluice},
			Loads: []Load{
				// Enough to fill the kernel's buffers and give the stalled consumers a
				// backlog, but not enough to get them disconnected.
				{SizeBytes: usual, Events: 3000, Window: burst},
				{
					Name: name, Title: "200 consumers" + beside + ", 200 events/s by schedule",
					SizeBytes: usual, Events: 600, Rate: 200,
				},
			},
		}
	}
	behind := func(name, title string, recvBytes int, env ...string) Scenario {
		return Scenario{
			Name: name, Consumers: 5000, RecvBytes: recvBytes, Env: env, Rounds: 3, Targets: []string{sluice},
			Loads: []Load{{
				Name: name, Title: "5000 consumers, " + title + ", events of 600 bytes in batches of 160",
				SizeBytes: usual, Events: 8 * 160, Warmup: 320, Window: 160, Batch: 160,
			}},
		}
	}
	return []Scenario{
		stalled("stalled-none", "", 0),
		stalled("stalled-20", " and 20 that never read", 20),
		// One receive buffer is smaller than a 96 KB batch; the other holds all of
		// it.
		behind("behind-5k", "buffers of 32 KiB", 32<<10, "SLUICE_SEND_BUFFER=32768"),
		behind("behind-5k-room", "buffers with room", 0),
	}
}

// herd is 5,000 reconnects at once.
func herd() Scenario {
	return Scenario{
		Name: "herd-5k", Kind: load.SSE, Consumers: 5000, Rounds: 3, Targets: []string{sluice},
		Loads: []Load{{
			Name: "herd-5k", Title: "5000 SSE consumers reconnect at once, each 80 events behind",
			Kind: Herd, SizeBytes: usual, Events: 100,
		}},
	}
}

// ingest returns the loads without subscribers.
func ingest() Scenario {
	return Scenario{
		Name: "ingest", Rounds: 3, Targets: []string{sluice}, Quick: true,
		Loads: []Load{
			{
				Name: "ingest-ndjson", Title: "NDJSON requests of 100 events, 4 connections", Kind: Ingest,
				// The warm-up fills the buffers, so each measured event evicts one.
				SizeBytes: usual, Events: 200_000, Warmup: 150_000, Lines: 100, Conns: 4,
			},
			{
				Name: "ingest-single", Title: "requests of one event, 4 connections", Kind: Ingest,
				SizeBytes: usual, Events: 20_000, Warmup: 2000, Lines: 1, Conns: 4,
			},
		},
	}
}

// idle returns the scenarios with idle connections.
func idle() []Scenario {
	one := func(name, title string, kind load.Kind) Scenario {
		return Scenario{
			Name: name, Kind: kind, Consumers: 10_000, Rounds: 2, Targets: []string{sluice},
			Settle: 4 * time.Second,
			Loads:  []Load{{Name: name, Title: title, Kind: Idle}},
		}
	}
	return []Scenario{
		one("idle-ws-10k", "10000 idle WebSocket consumers", load.WebSocket),
		one("idle-sse-10k", "10000 idle SSE consumers", load.SSE),
	}
}

func protocol(kind load.Kind) string {
	if kind == load.SSE {
		return "sse"
	}
	return "ws"
}

func title(kind load.Kind) string {
	if kind == load.SSE {
		return "SSE"
	}
	return "WebSocket"
}
