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
	"github.com/sluice-relay/sluice/internal/admin/adminapi"
)

// AdminCost measures what the operator's page costs a relay with many consumers.
// They are idle, because fan-out varies by more than the page costs.
type AdminCost struct {
	Rounds, Consumers int
	// A measurement lasts Polls intervals. Two of them must end before the first
	// heartbeats, 25 s after the consumers connect.
	Polls    int
	Interval time.Duration
}

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardAdminCost = AdminCost{Rounds: 3, Consumers: 19_000, Polls: 6, Interval: time.Second}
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
	var off, unwatched, watched, added []float64
	for round := range c.Rounds {
		without, err := c.measure(ctx, &o, append([]string{"SLUICE_ADMIN=off"}, o.Env...), false)
		if err != nil {
			return err
		}
		with, err := c.measure(ctx, &o, o.Env, false, true)
		if err != nil {
			return err
		}
		off, unwatched, watched = append(off, without[0]), append(unwatched, with[0]), append(watched, with[1])
		added = append(added, with[1]-without[0])
		sheet.Logf("round %d: off %.3f %%, unwatched %.3f %%, watched %.3f %%", round+1, without[0], with[0], with[1])
	}
	const measure = "relay's CPU, % of a core"
	sheet.Add("admin listener off", measure, "%s", harness.Spread(off))
	sheet.Add("unwatched", measure, "%s", harness.Spread(unwatched))
	sheet.Add("watched", measure, "%s", harness.Spread(watched))
	sheet.Add("watched minus off (goal: under 1)", measure, "%s", harness.Spread(added))
	return sheet.WriteReport(out, "Cost of the operator's page", fmt.Sprintf(
		"%d idle WebSocket consumers, each of its own session, which holds one event.\n"+
			"A viewer sends the page's requests %d times, %v apart. Medians and ranges of %d rounds.",
		c.Consumers, c.Polls, c.Interval, c.Rounds))
}

// measure starts a relay and returns its CPU use, in percent of a core, for each
// element of watched.
func (c AdminCost) measure(ctx context.Context, o *Options, env []string, watched ...bool) (percent []float64, err error) {
	relay, err := start(ctx, o, sluiceTarget{}, env)
	if err != nil {
		return nil, err
	}
	defer relay.stop()
	consumers, err := load.New(load.Options{Addr: relay.addr, Timeout: loadTimeout})
	if err != nil {
		return nil, err
	}
	defer consumers.Close()
	if err := c.populate(ctx, consumers); err != nil {
		return nil, err
	}
	for _, watch := range watched {
		began := time.Now()
		cpu, err := harness.CPUDuring(relay.pid(), func() error { return c.wait(ctx, relay.admin, watch) })
		if err != nil {
			return nil, err
		}
		percent = append(percent, 100*cpu.Seconds()/time.Since(began).Seconds())
	}
	return percent, nil
}

// populate connects the consumers, creates their sessions and lets the relay settle.
func (c AdminCost) populate(ctx context.Context, consumers *load.Client) error {
	r := runner{t: sluiceTarget{}}
	r.step.s = Scenario{Consumers: c.Consumers, Filters: c.Consumers}
	if _, err := consumers.Connect(ctx, r.classes()); err != nil {
		return err
	}
	events, err := newTemplate(usual, c.Consumers)
	if err != nil {
		return err
	}
	outcome, err := consumers.Run(ctx, load.Load{
		Publisher: r.t.publisher(events, true), Events: c.Consumers, Window: burst, Batch: burst,
		Owners: r.step.s.owners(), Timeout: loadTimeout,
	})
	if err != nil {
		return err
	}
	if int(outcome.Deliveries) != c.Consumers {
		return fmt.Errorf("%w: %d of %d consumers received their event", ErrFailed, outcome.Deliveries, c.Consumers)
	}
	return harness.Sleep(ctx, 3*c.Interval) // it returns memory up to 2 s after a herd
}

// wait lets one measurement pass. With watch, it polls as the page does.
func (c AdminCost) wait(ctx context.Context, admin string, watch bool) error {
	if !watch {
		return harness.Sleep(ctx, time.Duration(c.Polls)*c.Interval)
	}
	var since int64
	for range c.Polls {
		series := fmt.Sprint(adminapi.PathSeries, "?since=", since)
		since = time.Now().UnixMilli()
		for _, path := range []string{adminapi.PathViewer, series, adminapi.PathTables} {
			if err := discardResponse(ctx, "http://"+admin+path); err != nil {
				return err
			}
		}
		if err := harness.Sleep(ctx, c.Interval); err != nil {
			return err
		}
	}
	return nil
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
	if _, err = io.Copy(io.Discard, response.Body); response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%w: GET %s: %s", ErrFailed, url, response.Status)
	}
	return errors.Join(err, response.Body.Close())
}
