package syncload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
)

// Options sets the size of each load.
type Options struct {
	Rounds  int
	Push    time.Duration // duration of one push load
	Events  int           // events to pull
	Chunks  int           // chunks to store and read
	Devices int           // long-polling devices
	Probe   time.Duration // duration of one AEP probe
}

// Standard is the full suite. Quick is a smoke test with meaningless figures.
var (
	Standard = Options{Rounds: 3, Push: 8 * time.Second, Events: 100_000, Chunks: 1000, Devices: 10_000, Probe: 8 * time.Second}
	Quick    = Options{Rounds: 1, Push: time.Second, Events: 5_000, Chunks: 50, Devices: 200, Probe: 2 * time.Second}
)

// WithRounds returns a copy of o that runs every load n times.
func (o Options) WithRounds(n int) Options {
	o.Rounds = n
	return o
}

// suite is one run. Owned by one goroutine.
type suite struct {
	harness.Sheet
	p      Program
	o      Options
	probes map[string][]Latency
}

// Run runs the suite, writes a Markdown report to out and logs each step to
// progress.
func Run(ctx context.Context, p Program, o Options, out, progress io.Writer) error {
	s := &suite{p: p, o: o, Sheet: harness.Sheet{Progress: progress}, probes: map[string][]Latency{}}
	for _, step := range []func(context.Context) error{s.pushes, s.reads, s.waits, s.devices, s.neighbours} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return s.WriteReport(out, "The sync relay", fmt.Sprintf(
		"Medians of %d rounds. Ratios are computed within each round; client, prober and relay share the\nmachine.", o.Rounds))
}

const milli = float64(time.Millisecond)

// pushes compares group commit with one transaction per push, both for single
// events and for batches, whose rows cost more than their commit.
func (s *suite) pushes(ctx context.Context) error {
	return errors.Join(s.pushesOf(ctx, batch), s.pushesOf(ctx, 1))
}

func (s *suite) pushesOf(ctx context.Context, batch int) error {
	var grouped, alone, ratios, p99, alone99, size []float64
	for round := range s.o.Rounds {
		for _, group := range []int{0, 1} {
			err := s.with(group, func(r *harness.Relay) error {
				perSecond, h, err := push(ctx, r.Addr, "push", batch, s.o.Push)
				if err != nil {
					return err
				}
				s.Logf("round %d, group %d: %.0f events/s", round+1, group, perSecond)
				if group == 1 {
					alone = append(alone, perSecond)
					alone99 = append(alone99, float64(h.Quantile(0.99))/milli)
					return nil
				}
				grouped = append(grouped, perSecond)
				p99 = append(p99, float64(h.Quantile(0.99))/milli)
				commits, err := r.Metric("sluice_sync_commits_total")
				if err != nil {
					return err
				}
				requests, err := r.Metric("sluice_sync_commit_requests_total")
				size = append(size, requests/commits)
				return err
			})
			if err != nil {
				return err
			}
		}
		ratios = append(ratios, grouped[round]/alone[round])
	}
	name := fmt.Sprintf("64 owners, %d events of 1 KB per push", batch)
	s.Add(name, "events/s, group commit, `FULL`", "%.0f", harness.Median(grouped))
	s.Add(name, "events/s, one transaction per push, `FULL`", "%.0f", harness.Median(alone))
	s.Add(name, "per-round ratio", "%.2f", harness.Median(ratios))
	s.Add(name, "p99 of a push, group commit / a transaction each", "%.0f ms / %.0f ms", harness.Median(p99), harness.Median(alone99))
	s.Add(name, "pushes in one commit", "%.1f", harness.Median(size))
	return nil
}

// reads measures pulls and chunks.
func (s *suite) reads(ctx context.Context) error {
	var events, mib, p99, put, get []float64
	for round := range s.o.Rounds {
		err := s.with(0, func(r *harness.Relay) error {
			if err := fill(ctx, r.Addr, "puller", s.o.Events); err != nil {
				return err
			}
			began := time.Now()
			n, size, h, err := pull(ctx, r.Addr, "puller")
			took := time.Since(began).Seconds()
			if err == nil && n != s.o.Events {
				err = fmt.Errorf("%w: %d events of %d", errStatus, n, s.o.Events)
			}
			if err != nil {
				return err
			}
			events, mib = append(events, float64(n)/took), append(mib, float64(size)/took/(1<<20))
			p99 = append(p99, float64(h.Quantile(0.99))/milli)
			up, err := blobs(ctx, r.Addr, s.o.Chunks, fmt.Sprint(round), false)
			if err != nil {
				return err
			}
			down, err := blobs(ctx, r.Addr, s.o.Chunks, fmt.Sprint(round), true)
			put, get = append(put, up), append(get, down)
			return err
		})
		if err != nil {
			return err
		}
	}
	name := fmt.Sprintf("pull of %d events in pages of 1,000", s.o.Events)
	s.Add(name, "events/s; MiB/s", "%.0f; %.0f", harness.Median(events), harness.Median(mib))
	s.Add(name, "p99 of a page", "%.1f ms", harness.Median(p99))
	name = fmt.Sprintf("%d chunks of 256 KiB over 8 connections", s.o.Chunks)
	s.Add(name, "stored per second; MiB/s", "%.0f; %.0f", harness.Median(put), harness.Median(put)/4)
	s.Add(name, "read per second; MiB/s", "%.0f; %.0f", harness.Median(get), harness.Median(get)/4)
	return nil
}

// waits measures devices that wait.
func (s *suite) waits(ctx context.Context) error {
	var memory, p50, p99, last []float64
	for range s.o.Rounds {
		err := s.with(0, func(r *harness.Relay) error {
			w, err := wait(ctx, r, s.o.Devices)
			memory = append(memory, w.memoryBytes)
			p50 = append(p50, float64(w.wake.Quantile(0.5))/milli)
			p99 = append(p99, float64(w.wake.Quantile(0.99))/milli)
			last = append(last, float64(w.wake.Max())/milli)
			return err
		})
		if err != nil {
			return err
		}
	}
	name := fmt.Sprintf("%d devices wait, 64 pushes wake them all", s.o.Devices)
	s.Add(name, "resident memory per waiting device, excluding its connection", "%.0f B", harness.Median(memory))
	s.Add(name, "woken after: median, p99, last", "%.0f ms, %.0f ms, %.0f ms", harness.Median(p50), harness.Median(p99), harness.Median(last))
	return nil
}

// probe measures AEP latency from a separate process.
func (s *suite) probe(ctx context.Context, name string, r *harness.Relay) error {
	args := s.p.Probe(r.Addr, s.o.Probe)
	cmd := exec.CommandContext(ctx, s.p.Path, args...)
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("syncload: prober: %w: %s", err, errs.String())
	}
	var l Latency
	if err := json.Unmarshal(out, &l); err != nil {
		return err
	}
	s.probes[name] = append(s.probes[name], l)
	return nil
}

// neighbours measures the AEP relay alone and beside each load of the sync
// relay.
func (s *suite) neighbours(ctx context.Context) error {
	loads := []struct {
		name string
		run  func(ctx context.Context, r *harness.Relay) error
	}{
		{"nothing", func(ctx context.Context, _ *harness.Relay) error { <-ctx.Done(); return nil }},
		{"paced pushes, 20 a second", paced},
		{"pushes of 64 owners", func(ctx context.Context, r *harness.Relay) error {
			_, _, err := push(ctx, r.Addr, "neighbour", batch, time.Hour)
			return err
		}},
		{"pulls", func(ctx context.Context, r *harness.Relay) error {
			for ctx.Err() == nil {
				if _, _, _, err := pull(ctx, r.Addr, "puller"); err != nil {
					return err
				}
			}
			return nil
		}},
		{"uploads of chunks", func(ctx context.Context, r *harness.Relay) error {
			for n := 0; ctx.Err() == nil; n++ {
				if _, err := blobs(ctx, r.Addr, 200, fmt.Sprint("neighbour ", n), false); err != nil {
					return err
				}
			}
			return nil
		}},
	}
	for round := range s.o.Rounds {
		err := s.with(0, func(r *harness.Relay) error {
			if err := fill(ctx, r.Addr, "puller", s.o.Events/10); err != nil {
				return err
			}
			for i := range loads { // rotate the order each round
				l := loads[(i+round)%len(loads)]
				loadCtx, cancel := context.WithCancel(ctx)
				done := make(chan error, 1)
				go func() { done <- l.run(loadCtx, r) }()
				err := s.probe(ctx, l.name, r)
				cancel()
				if loadErr := <-done; loadErr != nil && !errors.Is(loadErr, context.Canceled) {
					return errors.Join(err, loadErr)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, l := range loads {
		var p50, p99, ratio []float64
		for i, got := range s.probes[l.name] {
			p50, p99 = append(p50, float64(got.P50)/milli), append(p99, float64(got.P99)/milli)
			ratio = append(ratio, float64(got.P99)/float64(s.probes["nothing"][i].P99))
		}
		s.Add("AEP subscriber, 200 events/s, beside "+l.name, "latency p50, p99; p99 relative to no other load",
			"%.2f ms, %.2f ms; %.2f", harness.Median(p50), harness.Median(p99), harness.Median(ratio))
	}
	return nil
}

// paced pushes 100 events 20 times a second: busy, but below saturation.
func paced(ctx context.Context, r *harness.Relay) error {
	return each(ctx, r.Addr, 1, func(int) string { return "paced" }, func(_ int, d *device) error {
		var body, buf []byte
		tick := time.NewTicker(time.Second / 20)
		defer tick.Stop()
		for n := 0; ; n++ {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return nil
			}
			body = pushBody(body[:0], d.owner, n*batch, batch, eventBytes)
			var err error
			if buf, err = d.do("POST", "/v1/events", body, buf); err != nil {
				return err
			}
		}
	})
}
