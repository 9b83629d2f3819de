package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/restartload"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// historySize is small, so that the warm-up fills it and every append also trims.
const historySize = "SLUICE_HISTORY=16MiB"

// HistoryCost compares a relay without a log with one on SQLite, for ingest, and
// with a node of a cluster, for fan-out. It also measures a full log.
type HistoryCost struct {
	Rounds    int
	Events    int    // in a round of ingest
	Consumers int    // of the fan-out
	NATS      string // path of nats-server; "" skips the cluster
	Log       FullLog
	OnlyLog   bool // skips ingest and fan-out
}

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardHistoryCost = HistoryCost{Rounds: 7, Events: 40_000, Consumers: 5000, Log: FullLog{Bytes: 1 << 30, Readers: 100, Window: 5 * time.Second}}
	QuickHistoryCost    = HistoryCost{Rounds: 1, Events: 400, Consumers: 10, Log: FullLog{Bytes: 1 << 20, Readers: 2, Window: 50 * time.Millisecond}}
)

// The servers of ingest and fan-out.
const (
	withoutHistory, withHistory = "no history", "history"
	clusterNode                 = "cluster node"
)

// Benchmark returns the benchmark "history".
func (h HistoryCost) Benchmark() (runner.Benchmark, error) {
	dir, remove, err := restartload.Directory(h.Log.Dir)
	if err != nil {
		return runner.Benchmark{}, err
	}
	without := results.Key{Server: withoutHistory}
	b := runner.Benchmark{Rounds: h.Rounds, Close: remove, Layout: results.Layout{
		Name: "history", Title: "Cost of history",
		Method: fmt.Sprintf("The full log is %s of the demo's events in batches of three, in SQLite and in the page cache.",
			units.FormatSize(h.Log.Bytes)),
		Tables: append([]results.Table{{
			Title: "Ingest", Note: "Two relays take turns on the same events. One has " + historySize + ".",
			Loads: []string{"*, publishers: *"}, Ratios: []results.Measure{results.CPUPerEvent, results.EventsPerSecond}, Against: without,
		}, {
			Title: "Fan-out in a cluster", Note: fmt.Sprintf("To %d WebSockets. The CPU time of the one NATS server is not counted.", h.Consumers),
			Loads: []string{"fan-out, *"}, Ratios: []results.Measure{results.CPUPerDelivery}, Against: without,
		}}, h.Log.tables()...),
	}}
	if !h.OnlyLog {
		// Alone, each request pays for a sync. A request for each event takes much longer.
		b.Loads = append(b.Loads, h.ingest(h.Events, 100, 1), h.ingest(h.Events, 100, 16), h.ingest(h.Events/4, 1, 200))
		if h.NATS == "" {
			b.Method += " Fan-out in a cluster was not measured, because it needs `--nats`."
		} else {
			b.Loads = append(b.Loads, h.fanOut(1), h.fanOut(burstEvents))
		}
	}
	b.Loads = append(b.Loads, h.Log.loads(dir)...)
	return b, nil
}

// ingest returns the load that posts that many events in each round, lines in a request.
func (h HistoryCost) ingest(events, lines, conns int) runner.Load {
	name := fmt.Sprintf("%d in a request, publishers: %d", lines, conns)
	return runner.Load{
		Name: name, Keep: runner.Always, WarmUp: 1,
		Servers: []server.Spec{server.Sluice(manySessions).Named(withoutHistory), server.Sluice(manySessions, historySize).Named(withHistory)},
		Open: func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
			stopChecked(t)
			source, err := demoEvents()
			if err != nil {
				return nil, err
			}
			_, err = postDemo(ctx, t.Server, source, h.Events/100, 100, 16) // fills the log
			return func(ctx context.Context) error {
				defer t.Profile(name + " " + t.Spec.Name)()
				p, err := postDemo(ctx, t.Server, source, events/lines, lines, conns)
				if err == nil {
					t.Record(name, results.CPUPerEvent.Of(float64(p.cpu)/float64(events)), results.EventsPerSecond.Of(float64(events)/p.took.Seconds()))
				}
				return err
			}, err
		},
	}
}

// demoPost is what postDemo has sent, and what that cost.
type demoPost struct {
	bytes     int64
	cpu, took time.Duration
}

// postDemo posts the next events of the demo, lines in a request.
func postDemo(ctx context.Context, relay *server.Server, source *fleet.Fleet, requests, lines, conns int) (p demoPost, err error) {
	bodies := make([][]byte, requests)
	for i := range requests * lines {
		e, ok := source.Next()
		if !ok {
			return p, errDemoEnded
		}
		bodies[i/lines] = append(append(bodies[i/lines], e.Text...), '\n')
		p.bytes += int64(len(e.Text) + 1)
	}
	p.cpu, err = relay.CPUDuring(func() (err error) {
		p.took, err = restartload.Post(ctx, relay, bodies, conns)
		return err
	})
	return p, err
}

// fanOut returns the load whose events are published batch at a time.
func (h HistoryCost) fanOut(batch int) runner.Load {
	const batches, eventBytes = 6, 600 // in a round, and of each event
	name := fmt.Sprintf("fan-out, %d at a time", batch)
	node := server.Sluice(manySessions).Named(clusterNode)
	node.Prepare = func(ctx context.Context, s *server.Server) ([]string, error) {
		broker, err := s.StartBeside(ctx, server.Spec{Program: server.JetStream(h.NATS)}, false)
		if err != nil {
			return nil, err
		}
		return []string{"SLUICE_CLUSTER=nats://" + broker.Addr}, nil
	}
	open := func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
		stopChecked(t)
		events, err := newTemplate(eventBytes, 1)
		if err != nil {
			return nil, err
		}
		if _, err := restartload.AwaitReady(ctx, t.Server); err != nil {
			return nil, err
		}
		consumers, err := connectTo(ctx, t, t.Server, h.Consumers, "")
		next := load.Load{Publisher: sluiceTarget{}.publisher(events, false), Events: batches * batch, Window: batch, Batch: batch}
		return func(ctx context.Context) error {
			return t.Measure(name, func() ([]results.Value, error) {
				var out load.Outcome
				cpu, err := t.Server.CPUDuring(func() (err error) {
					out, err = runChecked(ctx, consumers, next)
					return err
				})
				next.First += next.Events
				return []results.Value{results.CPUPerDelivery.Of(float64(cpu) / float64(out.Deliveries))}, err
			})
		}, err
	}
	return runner.Load{
		Name: name, Servers: []server.Spec{server.Sluice(manySessions).Named(withoutHistory), node},
		Keep: runner.Always, WarmUp: 1, Open: open,
	}
}
