package otlpload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	exporters  = 4
	probePause = 5 * time.Millisecond
)

var (
	recordRate  = results.Measure{Name: "records/s", Unit: results.Count}
	recordCPU   = results.Measure{Name: "CPU per record", Unit: results.Nanos}
	recordBytes = results.Measure{Name: "size of a record", Unit: results.Bytes}
)

var layout = results.Layout{
	Name: "otlp", Title: "OpenTelemetry",
	Method: "4 exporters each send 512 spans at a time to a new relay, uncompressed, as fast as it answers. " +
		"Every other mapped span is a tool call, which makes two events.",
	Tables: []results.Table{{Title: "Intake", Measures: []results.Measure{recordRate, recordCPU, recordBytes}}, {
		Title:    "The loops' latency",
		Note:     "This is the latency of GET /healthz, asked 5 ms after each answer. Its CPU time is included above.",
		Measures: []results.Measure{results.P50, results.P99, results.Slowest},
	}},
}

// Options is the size of a run.
type Options struct {
	Rounds int
	Round  time.Duration
}

// The sizes of a full run and of a smoke test.
var (
	Standard = Options{Rounds: 3, Round: 2500 * time.Millisecond}
	Quick    = Options{Rounds: 1, Round: 100 * time.Millisecond}
)

// mix is a load: one span in every is mapped. With 0, nothing is exported.
type mix struct {
	name  string
	every int
	json  bool
}

var mixes = []mix{
	{"no exports", 0, false},
	{"protobuf, 31 of 32 spans dropped", 32, false},
	{"JSON, 31 of 32 spans dropped", 32, true},
	{"protobuf, no span dropped", 1, false},
	{"JSON, no span dropped", 1, true},
}

// Benchmark returns the benchmark. Each load has one relay for all its rounds.
func (o Options) Benchmark() runner.Benchmark {
	b := runner.Benchmark{Layout: layout, Rounds: o.Rounds}
	for _, m := range mixes {
		open := func(_ context.Context, t *runner.Trial) (runner.Play, error) {
			own := &trial{mix: m, relay: t.Server}
			if m.every > 0 {
				own.template = template(m.every)
			}
			t.Defer(own.relay.StopChecked)
			return func(ctx context.Context) error {
				return t.Measure(m.name, func() ([]results.Value, error) { return own.measure(ctx, o.Round) })
			}, nil
		}
		b.Loads = append(b.Loads, runner.Load{Name: m.name, Servers: []server.Spec{server.Sluice()}, Keep: runner.Always, Open: open})
	}
	return b
}

// trial is one load on one relay.
type trial struct {
	mix
	relay    *server.Server
	template field
	exports  atomic.Int64
	latency  *load.Histogram // of this round; owned by the prober
}

func (t *trial) measure(ctx context.Context, length time.Duration) ([]results.Value, error) {
	t.latency = new(load.Histogram)
	before, began := t.exports.Load(), time.Now()
	cpu, err := t.relay.CPUDuring(func() error { return t.round(ctx, began.Add(length)) })
	if err != nil {
		return nil, err
	}
	values := []results.Value{
		results.P50.Time(t.latency.Quantile(0.5)), results.P99.Time(t.latency.Quantile(0.99)), results.Slowest.Time(t.latency.Max()),
	}
	if t.every > 0 {
		spans := float64((t.exports.Load() - before) * exportSpans)
		values = append(values, recordRate.Of(spans/time.Since(began).Seconds()), recordCPU.Of(float64(cpu)/spans),
			recordBytes.Of(float64(len(exportOf(t.template, t.json, 1))/exportSpans)))
	}
	return values, t.check()
}

// round exports and probes until end, each at least once.
func (t *trial) round(ctx context.Context, end time.Time) error {
	steps := []func(context.Context, *http.Client) error{t.probe}
	for i := 0; i < exporters && t.every > 0; i++ {
		steps = append(steps, t.export)
	}
	var wg sync.WaitGroup
	errs := make([]error, len(steps))
	for i, step := range steps {
		wg.Go(func() {
			c := &http.Client{Transport: &http.Transport{}, Timeout: time.Minute}
			defer c.CloseIdleConnections()
			for errs[i] = step(ctx, c); errs[i] == nil && time.Now().Before(end); {
				errs[i] = step(ctx, c)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (t *trial) export(ctx context.Context, c *http.Client) error {
	return t.ask(ctx, c, "POST", "/v1/traces", exportOf(t.template, t.json, t.exports.Add(1)))
}

func (t *trial) probe(ctx context.Context, c *http.Client) error {
	began := time.Now()
	err := t.ask(ctx, c, "GET", "/healthz", nil)
	t.latency.Record(time.Since(began))
	return errors.Join(err, client.Pause(ctx, probePause))
}

func (t *trial) ask(ctx context.Context, c *http.Client, method, path string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+t.relay.Addr+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	if t.json {
		req.Header.Set("Content-Type", "application/json")
	}
	res, err := c.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s: %q", method, path, res.Status, answer)
	}
	return err
}

// check compares the relay's counters with what was sent.
func (t *trial) check() error {
	spans := t.exports.Load() * exportSpans
	mapped := spans / int64(max(t.every, 1))
	for outcome, want := range map[string]int64{"mapped": mapped, "dropped": spans - mapped, "duplicate": 0, "rejected": 0} {
		name := "sluice_otlp_" + outcome + "_records_total"
		if got, err := t.relay.Metric(name); err != nil || got != float64(want) {
			return errors.Join(fmt.Errorf("%s is %.0f, want %d", name, got, want), err)
		}
	}
	return nil
}
