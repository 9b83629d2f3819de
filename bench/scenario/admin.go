package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// AdminCost measures what the operator's page costs a relay with many consumers.
// No events flow while it measures, because fan-out varies by more than the page
// costs.
type AdminCost struct {
	Rounds, Consumers int
	// A measurement lasts Polls intervals. Three of them must end before the first
	// heartbeats, 25 s after the consumers connect.
	Polls    int
	Interval time.Duration
}

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardAdminCost = AdminCost{Rounds: 3, Consumers: 19_000, Polls: 4, Interval: time.Second}
	QuickAdminCost    = AdminCost{Rounds: 1, Consumers: 20, Polls: 2, Interval: 10 * time.Millisecond}
)

// The loads: how the page is used during a measurement.
const (
	unwatched   = "unwatched"
	watched     = "watched"       // the consumers receive nothing
	watchedBusy = "watched, busy" // each receives an event before each poll
)

const adminOff = "admin listener off"

var (
	percentOfCore = results.Measure{Name: "CPU, % of a core", Unit: results.Number}
	percentAdded  = results.Measure{Name: "more than with the listener off", Unit: results.Number}
)

// Benchmark returns the measurement.
func (c AdminCost) Benchmark() runner.Benchmark {
	return runner.Benchmark{
		Layout: results.Layout{
			Name: "admin", Title: "Cost of the operator's page",
			Method: fmt.Sprintf("%d WebSocket consumers each follow their own session. A viewer sends the page's requests %d times, %v apart. "+
				"In a busy relay, each consumer gets an event before each poll; delivering it is not counted. "+
				"The readiness check is always on.", c.Consumers, c.Polls, c.Interval),
			Tables: []results.Table{{Measures: []results.Measure{percentOfCore, percentAdded}}},
		},
		Rounds: c.Rounds,
		Loads: []runner.Load{{
			Name: unwatched, Servers: []server.Spec{sluiceSpec("SLUICE_ADMIN=off").Named(adminOff), sluiceSpec()},
			Open: runner.EachRound(c.play),
		}},
		Finish: addAdminDifferences,
	}
}

// addAdminDifferences adds what watching costs in each round.
func addAdminDifferences(_ *results.Run, b *results.Benchmark) {
	off := b.Series(results.Key{Load: unwatched, Server: adminOff}, percentOfCore)
	for i, s := range b.Samples {
		if without, measured := off[s.Round]; measured && s.Load != unwatched && len(s.Values) > 0 {
			b.Samples[i].Values = []results.Value{s.Values[0], percentAdded.Of(s.Values[0].Value - without)}
		}
	}
}

func (c AdminCost) play(ctx context.Context, t *runner.Trial) error {
	// The admin listener starts the readiness check. Without it, the first probe does.
	if err := discardResponse(ctx, "http://"+t.Server.Addr+"/readyz"); err != nil {
		return err
	}
	s, err := openSession(ctx, t, Scenario{Consumers: c.Consumers, Filters: c.Consumers})
	if err != nil {
		return err
	}
	if err := c.deliver(ctx, s); err != nil {
		return err
	}
	if err := client.Pause(ctx, 3*c.Interval); err != nil { // it returns memory up to 2 s after a herd
		return err
	}
	views := []string{unwatched, watched, watchedBusy}
	if t.Spec.Name == adminOff {
		views = views[:1]
	}
	for _, view := range views {
		var total time.Duration
		for range c.Polls {
			if view == watchedBusy {
				if err := c.deliver(ctx, s); err != nil {
					return err
				}
			}
			cpu, err := t.Server.CPUDuring(func() error { return c.wait(ctx, t.Server.Admin, view) })
			if err != nil {
				return err
			}
			total += cpu
		}
		t.Record(view, percentOfCore.Of(100*total.Seconds()/c.Interval.Seconds()/float64(c.Polls)))
	}
	return nil
}

// deliver sends one event to each consumer.
func (c AdminCost) deliver(ctx context.Context, s *session) error {
	if err := s.play(ctx, Load{SizeBytes: usual, Events: c.Consumers, Window: burst, Batch: burst}); err != nil {
		return err
	}
	if int(s.last.Deliveries) != c.Consumers {
		return fmt.Errorf("%d of %d consumers received their event", s.last.Deliveries, c.Consumers)
	}
	return client.Pause(ctx, c.Interval/2) // for a garbage collection that the events began
}

// wait lets one interval pass, in which a viewer polls as the page does.
func (c AdminCost) wait(ctx context.Context, admin, view string) error {
	began := time.Now()
	if view != unwatched {
		series := fmt.Sprint(adminapi.PathSeries, "?since=", began.Add(-c.Interval).UnixMilli())
		for _, path := range []string{adminapi.PathViewer, series, adminapi.PathTables} {
			if err := discardResponse(ctx, "http://"+admin+path); err != nil {
				return err
			}
		}
	}
	return client.Pause(ctx, c.Interval-time.Since(began))
}

func discardResponse(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	body, err := get(ctx, url)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, body)
	return errors.Join(err, body.Close())
}
