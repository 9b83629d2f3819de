package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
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

// viewing is how the page is used during a measurement.
type viewing int

const (
	notViewed  viewing = iota
	viewedIdle         // the consumers receive nothing
	viewedBusy         // each receives an event before each poll
)

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardAdminCost = AdminCost{Rounds: 3, Consumers: 19_000, Polls: 4, Interval: time.Second}
	QuickAdminCost    = AdminCost{Rounds: 1, Consumers: 20, Polls: 2, Interval: 10 * time.Millisecond}
)

// WithRounds returns a copy of c that runs n times.
func (c AdminCost) WithRounds(n int) AdminCost {
	c.Rounds = n
	return c
}

// Run writes a Markdown report to out and logs each round to progress.
func (c AdminCost) Run(ctx context.Context, o Options, out, progress io.Writer) error {
	sheet := harness.Sheet{Progress: progress}
	var off, unwatched, watched, added, busy []float64
	for round := range c.Rounds {
		without, err := c.measure(ctx, &o, append([]string{"SLUICE_ADMIN=off"}, o.Env...), notViewed)
		if err != nil {
			return err
		}
		with, err := c.measure(ctx, &o, o.Env, notViewed, viewedIdle, viewedBusy)
		if err != nil {
			return err
		}
		off = append(off, without[0])
		unwatched = append(unwatched, with[0])
		watched = append(watched, with[1])
		added, busy = append(added, with[1]-without[0]), append(busy, with[2]-without[0])
		sheet.Logf("round %d: off %.3f %%, unwatched %.3f %%, watched %.3f %%", round+1, without[0], with[0], with[1])
	}
	const measure = "relay's CPU, % of a core"
	sheet.Add("admin listener off, readiness check on", measure, "%s", harness.Spread(off))
	sheet.Add("unwatched", measure, "%s", harness.Spread(unwatched))
	sheet.Add("watched", measure, "%s", harness.Spread(watched))
	sheet.Add("watched minus off", measure, "%s", harness.Spread(added))
	sheet.Add("the same, if every consumer gets an event before each poll", measure, "%s", harness.Spread(busy))
	return sheet.WriteReport(out, "Cost of the operator's page", fmt.Sprintf(
		"%d WebSocket consumers, each of its own session. Delivering their events is not counted.\n"+
			"A viewer sends the page's requests %d times, %v apart. Medians and ranges of %d rounds.",
		c.Consumers, c.Polls, c.Interval, c.Rounds))
}

// measure starts a relay and returns its CPU use, in percent of a core, for each
// element of views.
func (c AdminCost) measure(ctx context.Context, o *Options, env []string, views ...viewing) (percent []float64, err error) {
	relay, err := start(ctx, o, sluiceTarget{}, false, env)
	if err != nil {
		return nil, err
	}
	defer relay.stop()
	// The admin listener starts the readiness check. Without it, the first probe does.
	if err := discardResponse(ctx, "http://"+relay.addr+"/readyz"); err != nil {
		return nil, err
	}
	consumers, err := load.New(load.Options{Addr: relay.addr, Timeout: loadTimeout})
	if err != nil {
		return nil, err
	}
	defer consumers.Close()
	r := stepRunner{t: sluiceTarget{}, client: consumers}
	r.step.s = Scenario{Consumers: c.Consumers, Filters: c.Consumers}
	if _, err := consumers.Connect(ctx, r.classes()); err != nil {
		return nil, err
	}
	if err := c.deliver(ctx, &r); err != nil {
		return nil, err
	}
	if err := client.Pause(ctx, 3*c.Interval); err != nil { // it returns memory up to 2 s after a herd
		return nil, err
	}
	for _, view := range views {
		var total time.Duration
		for range c.Polls {
			if view == viewedBusy {
				if err := c.deliver(ctx, &r); err != nil {
					return nil, err
				}
			}
			cpu, err := harness.CPUDuring(relay.pid(), func() error { return c.wait(ctx, relay.admin, view) })
			if err != nil {
				return nil, err
			}
			total += cpu
		}
		percent = append(percent, 100*total.Seconds()/c.Interval.Seconds()/float64(c.Polls))
	}
	return percent, nil
}

// deliver sends one event to each consumer.
func (c AdminCost) deliver(ctx context.Context, r *stepRunner) error {
	events, err := newTemplate(usual, c.Consumers)
	if err != nil {
		return err
	}
	outcome, err := r.client.Run(ctx, load.Load{
		Publisher: r.t.publisher(events, true), First: r.events, Events: c.Consumers, Window: burst, Batch: burst,
		Owners: r.step.s.owners(), Timeout: loadTimeout,
	})
	if err != nil {
		return err
	}
	if int(outcome.Deliveries) != c.Consumers {
		return fmt.Errorf("%w: %d of %d consumers received their event", ErrFailed, outcome.Deliveries, c.Consumers)
	}
	r.events += c.Consumers
	return client.Pause(ctx, c.Interval/2) // for a garbage collection that the events began
}

// wait lets one interval pass, in which a viewer polls as the page does.
func (c AdminCost) wait(ctx context.Context, admin string, view viewing) error {
	began := time.Now()
	if view != notViewed {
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
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := (&http.Client{Timeout: loadTimeout}).Do(request)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%w: GET %s: %s", ErrFailed, url, response.Status)
	}
	return errors.Join(err, response.Body.Close())
}
