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

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	exporters  = 4
	probePause = 5 * time.Millisecond
)

const method = "4 exporters each send 512 spans at a time to a new relay, uncompressed, as fast as it answers. " +
	"Every other mapped span is a tool call, which makes two events. Figures are medians of the rounds. " +
	"The loops' latency is that of GET /healthz, asked 5 ms after each answer; its CPU time is included."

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

// WithRounds returns o with n rounds.
func (o Options) WithRounds(n int) Options { return Options{n, o.Round} }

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

// Run measures each load and writes the report to out.
func (o Options) Run(ctx context.Context, launch harness.Launcher, out, progress io.Writer) error {
	sheet := &harness.Sheet{Progress: progress}
	for _, m := range mixes {
		relay, err := launch.Start()
		if err != nil {
			return err
		}
		t := &trial{mix: m, relay: relay}
		if err := errors.Join(t.measure(ctx, o, sheet), relay.CloseChecked()); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return sheet.WriteReport(out, "OpenTelemetry", method)
}

// trial is one load on one relay.
type trial struct {
	mix
	relay    *harness.Relay
	template field
	exports  atomic.Int64
	latency  load.Histogram // owned by the prober
}

func (t *trial) measure(ctx context.Context, o Options, sheet *harness.Sheet) error {
	if t.every > 0 {
		t.template = template(t.every)
	}
	var rates, costs []float64
	for range o.Rounds {
		before, began := t.exports.Load(), time.Now()
		cpu, err := harness.CPUDuring(t.relay.PID(), func() error { return t.round(ctx, began.Add(o.Round)) })
		if err != nil {
			return err
		}
		spans := float64((t.exports.Load() - before) * exportSpans)
		rates, costs = append(rates, spans/time.Since(began).Seconds()), append(costs, cpu.Seconds()*1e6/spans)
	}
	if t.every > 0 {
		sheet.Add(t.name, "records a second", "%.0f", harness.Median(rates))
		sheet.Add(t.name, "CPU for a record", "%.1f µs, of %d bytes", harness.Median(costs), len(exportOf(t.template, t.json, 1))/exportSpans)
	}
	ms := func(d time.Duration) float64 { return d.Seconds() * 1e3 }
	sheet.Add(t.name, "the loops' latency: p50, p99, max", "%.2f, %.2f, %.2f ms",
		ms(t.latency.Quantile(0.5)), ms(t.latency.Quantile(0.99)), ms(t.latency.Max()))
	return t.check()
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
