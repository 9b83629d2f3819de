package syncload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

// neighbours are the sync loads beside which AEP is measured. Each runs until its context ends.
var neighbours = []struct {
	name string
	run  func(ctx context.Context, addr string) error
}{
	{"beside nothing", func(context.Context, string) error { return nil }},
	{"beside 20 pushes a second", paced},
	{"beside pushes of 64 owners", func(ctx context.Context, addr string) error {
		_, _, err := push(ctx, addr, "neighbour", batch, time.Hour)
		return err
	}},
	{"beside pulls", func(ctx context.Context, addr string) (err error) {
		for err == nil {
			_, err = pull(ctx, addr, puller, puller, nil)
		}
		return err
	}},
	{"beside uploads of chunks", func(ctx context.Context, addr string) (err error) {
		for n := 0; err == nil; n++ {
			_, err = blobs(ctx, addr, 200, fmt.Sprint("neighbour ", n), false)
		}
		return err
	}},
}

// probes measures AEP beside each neighbour. They share a relay, so each round begins with another.
func (z Sizes) probes(ctx context.Context, t *runner.Trial, self string) error {
	addr := t.Server.Addr
	if err := fill(ctx, addr, puller, z.Events/10); err != nil {
		return err
	}
	for i := range neighbours {
		n := neighbours[(i+t.Round-1)%len(neighbours)]
		err := measureOnce(t, n.name, func() ([]results.Value, error) {
			loadCtx, cancel := context.WithCancel(ctx)
			done := make(chan error, 1)
			go func() { done <- n.run(loadCtx, addr) }()
			l, err := runProber(ctx, self, addr, z.Probe)
			cancel()
			if failed := <-done; !errors.Is(failed, context.Canceled) {
				err = errors.Join(err, failed)
			}
			return []results.Value{results.P50.Time(l.P50), results.P99.Time(l.P99)}, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// runProber runs Probe in another process, so that the goroutines of the load do not delay it.
func runProber(ctx context.Context, self, addr string, d time.Duration) (l Latency, err error) {
	cmd := exec.CommandContext(ctx, self, ProbeCommand, "--"+FlagAddr, addr, "--"+FlagFor, d.String())
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		return l, fmt.Errorf("the prober: %w: %s", err, &log)
	}
	err = json.Unmarshal(out, &l)
	return l, err
}

// paced pushes 100 events 20 times a second: busy, but below saturation.
func paced(ctx context.Context, addr string) error {
	return single(ctx, addr, "paced", func(d *device) error {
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
			buf, err = d.do("POST", "/v1/events", body, buf)
			if err != nil {
				return err
			}
		}
	})
}
