package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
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

// WithRounds returns a copy of h that runs n times.
func (h HistoryCost) WithRounds(n int) HistoryCost {
	h.Rounds = n
	return h
}

// Run writes a Markdown report to out and logs each row to progress.
func (h HistoryCost) Run(ctx context.Context, launch harness.Launcher, out, progress io.Writer) error {
	sheet := &harness.Sheet{Progress: progress}
	method := fmt.Sprintf("Medians of %d rounds, with their range; all processes share the machine.\n"+
		"The full log is %s of the demo's events in batches of three, in SQLite and in the page cache.",
		h.Rounds, units.FormatSize(h.Log.Bytes))
	if !h.OnlyLog {
		if err := h.writes(ctx, launch, sheet); err != nil {
			return err
		}
		method += fmt.Sprintf("\nFor ingest and fan-out, two relays take turns on the same events. Ingest has %s.\n"+
			"Fan-out goes to %d WebSockets of one node with one NATS server, whose CPU time is not counted.", historySize, h.Consumers)
	}
	if err := h.fullLog(ctx, launch, sheet); err != nil {
		return fmt.Errorf("full log: %w", err)
	}
	return sheet.WriteReport(out, "Cost of history", method)
}

// writes adds the rows for ingest and fan-out.
func (h HistoryCost) writes(ctx context.Context, launch harness.Launcher, sheet *harness.Sheet) error {
	err := withRelayPair(launch, historySize, func(relays relayPair) error { return h.ingest(ctx, relays, sheet) })
	if err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	if h.NATS == "" {
		sheet.Add("fan-out", "cluster / alone", "not measured: no NATS server")
	} else if err := h.cluster(ctx, launch, sheet); err != nil {
		return fmt.Errorf("fan-out: %w", err)
	}
	return nil
}

// relayPair is a relay without a log and one with a log, the sides 0 and 1.
type relayPair [2]*harness.Relay

func withRelayPair(launch harness.Launcher, setting string, f func(relayPair) error) (err error) {
	var relays relayPair
	for side, env := range [][]string{nil, {setting}} {
		if relays[side], err = launch.Start(append(env, "AEP_MAX_SESSIONS=20000")...); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, relays[side].CloseChecked()) }()
	}
	return f(relays)
}

// pairFigures holds one figure for each side and round.
type pairFigures [2][]float64

// format returns both medians, and the spread of compare over the rounds.
func (p pairFigures) format(layout string, compare func(with, without float64) float64) string {
	var rounds []float64
	for i := range p[0] {
		rounds = append(rounds, compare(p[1][i], p[0][i]))
	}
	return fmt.Sprintf(layout, harness.Median(p[1]), harness.Median(p[0]), harness.Spread(rounds))
}

// warm leaves out the warm-up of figures that were collected beside alternate's.
func (p pairFigures) warm() pairFigures { return pairFigures{p[0][1:], p[1][1:]} }

func quotient(a, b float64) float64   { return a / b }
func difference(a, b float64) float64 { return a - b }

// alternate measures both sides in each round, after a round of warm-up.
func (h HistoryCost) alternate(measure func(side int) (float64, error)) (p pairFigures, err error) {
	for round := range h.Rounds + 1 {
		for _, side := range []int{round % 2, 1 - round%2} {
			figure, err := measure(side)
			if err != nil {
				return p, err
			}
			if round > 0 {
				p[side] = append(p[side], figure)
			}
		}
	}
	return p, nil
}

// ingest uses the demo, because a template's events pack unrealistically well.
func (h HistoryCost) ingest(ctx context.Context, relays relayPair, sheet *harness.Sheet) (err error) {
	var sources [2]*fleet.Fleet
	for side := range sources {
		if sources[side], err = fleet.New(fleet.Config{Seed: 1, Agents: 20, Rate: 200, Start: time.Now()}); err != nil {
			return err
		}
	}
	for _, conns := range []int{1, 16} { // alone, each request pays for a sync
		micros, err := h.alternate(func(side int) (float64, error) {
			cpu, _, err := h.post(ctx, relays[side], sources[side], Load{Lines: 100, Conns: conns})
			return cpu.Seconds() * 1e6 / float64(h.Events), err
		})
		if err != nil {
			return err
		}
		sheet.Add(fmt.Sprint("batches of 100, publishers: ", conns), "CPU per event, with history - without",
			"%s", micros.format("%.1f - %.1f us, difference %s", difference))
	}
	h.Events /= 4 // a request for each takes much longer
	rates, err := h.alternate(func(side int) (float64, error) {
		_, out, err := h.post(ctx, relays[side], sources[side], Load{Lines: 1, Conns: 200})
		return float64(h.Events) / out.Wall.Seconds(), err
	})
	if err == nil {
		sheet.Add("single events, publishers: 200", "events per second, with history / without",
			"%s", rates.format("%.0f / %.0f, ratio %s", quotient))
	}
	return err
}

// post sends one round of events.
func (h HistoryCost) post(ctx context.Context, relay *harness.Relay, source *fleet.Fleet, l Load) (cpu time.Duration, out load.IngestOutcome, err error) {
	bodies := make([][]byte, h.Events/l.Lines)
	for i := range len(bodies) * l.Lines {
		e, ok := source.Next()
		if !ok {
			return 0, out, errors.New("the demo has no more events")
		}
		bodies[i/l.Lines] = append(append(bodies[i/l.Lines], e.Text...), '\n')
	}
	cpu, err = harness.CPUDuring(relay.PID(), func() (err error) {
		out, err = load.Ingest(ctx, load.IngestLoad{
			Addr: relay.Addr, Conns: l.Conns, Requests: len(bodies),
			Body: func(dst []byte, i int) []byte {
				return append(appendPostHead(dst, l.Lines, len(bodies[i])), bodies[i]...)
			},
		})
		return err
	})
	if err == nil && out.Failed > 0 {
		err = fmt.Errorf("%w: %d requests were refused", ErrFailed, out.Failed)
	}
	return cpu, out, err
}

// jetStream is the NATS server that holds a cluster's log.
type jetStream struct {
	nats
	program, dir string
}

func (j jetStream) command(_ *Options, at site) (args, env []string) {
	return []string{j.program, "--jetstream", "--store_dir", j.dir, "--addr", "127.0.0.1", "--port", fmt.Sprint(at.port)}, nil
}

func (h HistoryCost) cluster(ctx context.Context, launch harness.Launcher, sheet *harness.Sheet) (err error) {
	dir, err := os.MkdirTemp("", "sluicebench")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	launched, err := start(ctx, nil, jetStream{program: h.NATS, dir: dir}, false, nil)
	if err != nil {
		return err
	}
	defer launched.stop()
	return withRelayPair(launch, "SLUICE_CLUSTER=nats://"+launched.addr, func(relays relayPair) error {
		return errors.Join(h.fanOut(ctx, relays, 1, sheet), h.fanOut(ctx, relays, burst, sheet))
	})
}

// fanOut adds the row for events that are published batch at a time.
func (h HistoryCost) fanOut(ctx context.Context, relays relayPair, batch int, sheet *harness.Sheet) error {
	const batches = 6 // in a round
	events, err := newTemplate(usual, 1)
	if err != nil {
		return err
	}
	class := load.Class{Name: "all", Count: h.Consumers, Kind: load.WebSocket}
	sluiceTarget{}.consumer(&class, ask{kind: class.Kind})
	var clients [2]*load.Client
	var loads [2]load.Load
	for side, relay := range relays {
		if clients[side], err = load.New(load.Options{Addr: relay.Addr, Timeout: connectTimeout}); err != nil {
			return err
		}
		defer clients[side].Close()
		if _, err := clients[side].Connect(ctx, []load.Class{class}); err != nil {
			return err
		}
		loads[side] = load.Load{
			Publisher: sluiceTarget{}.publisher(events, false), Events: batches * batch, Window: batch, Batch: batch,
			First: (batch - 1) * batches * (h.Rounds + 1), // after the single events
		}
	}
	micros, err := h.alternate(func(side int) (float64, error) {
		var out load.Outcome
		cpu, err := harness.CPUDuring(relays[side].PID(), func() (err error) {
			out, err = clients[side].Run(ctx, loads[side])
			return err
		})
		loads[side].First += loads[side].Events
		if wrong := out.Lost + out.Repeated + out.Disordered + out.Corrupt + out.ConnsLost; err == nil && wrong > 0 {
			err = fmt.Errorf("%w: %d wrong results", ErrFailed, wrong)
		}
		return cpu.Seconds() * 1e6 / float64(out.Deliveries), err
	})
	if err == nil {
		sheet.Add(fmt.Sprintf("fan-out, %d at a time", batch), "CPU per delivery, cluster / alone",
			"%s", micros.format("%.2f / %.2f us, ratio %s", quotient))
	}
	return err
}
