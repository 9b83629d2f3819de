package scenario

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Compression compares the values of SLUICE_COMPRESS on the events of the demo
// fleet, for consumers that all offer compression and get the same events.
type Compression struct {
	Rounds int
	Groups []int // numbers of consumers; idle memory is measured for the largest
	Writes int   // about how many writes to consumers a round takes
}

// The full measurement, and a smoke test with meaningless CPU figures.
var (
	StandardCompression = Compression{Rounds: 9, Groups: []int{2, 64, 256, 1000, 3000}, Writes: 8000}
	QuickCompression    = Compression{Rounds: 1, Groups: []int{4}, Writes: 16}
)

var idleHeapPerConnection = results.Measure{Name: "heap per connection", Unit: results.Bytes}

// Benchmark returns the benchmark "compress".
func (c Compression) Benchmark() (runner.Benchmark, error) {
	if slices.Min(c.Groups) < 2 {
		return runner.Benchmark{}, fmt.Errorf("%w: a group needs at least 2 consumers", runner.ErrOptions)
	}
	b := runner.Benchmark{Rounds: c.Rounds, Layout: results.Layout{
		Name: "compress", Title: "Compression",
		Method: "Three relays, one for each value of SLUICE_COMPRESS, take turns to deliver the same events of the\n" +
			"demo. One consumer decompresses and checks each event; the others count bytes.",
		Tables: []results.Table{
			{Title: "Delivery", Loads: []string{"* at a time"}, Ratios: audienceMeasures, Against: results.Key{Server: "off"}},
			{Title: "Idle memory", Loads: []string{"*, idle"}},
		},
	}}
	for _, kind := range []load.Kind{load.WebSocket, load.SSE} {
		for _, size := range c.Groups {
			b.Loads = append(b.Loads, c.load(kind, size, 1), c.load(kind, size, burstEvents))
		}
	}
	return b, nil
}

func (c Compression) load(kind load.Kind, size, events int) runner.Load {
	group := fmt.Sprintf("%v, %d consumers", kind, size)
	// Kept relays take turns in a fixed order, which gives each the same pause. After a longer
	// one, writes cost up to 1.4 times as much.
	l := runner.Load{Name: fmt.Sprintf("%s, %d at a time", group, events), Keep: runner.Always, WarmUp: 1}
	for _, mode := range []string{"off", "auto", "on"} {
		l.Servers = append(l.Servers, server.Sluice("SLUICE_COMPRESS="+mode, manySessions).Named(mode))
	}
	l.Open = func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
		a := &audience{kind: kind}
		if err := a.open(ctx, t); err != nil {
			return nil, err
		}
		if _, err := a.grow(size / 2); err != nil { // the first half pays for the loops' compressors
			return nil, err
		}
		idle, err := a.grow(size)
		if err == nil && events == 1 && size == slices.Max(c.Groups) {
			t.Record(group+", idle", idleHeapPerConnection.Of(idle))
		}
		return a.play(t, l.Name, min(max(c.Writes/size, minBursts), maxBursts), events), err
	}
	return l
}
