package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// FullLog measures starting on a full SQLite log, and reading from it.
type FullLog struct {
	Bytes   int64            // SLUICE_HISTORY
	Dir     string           // keeps the log for later runs; "" for a temporary one
	Base    harness.Launcher // of a relay without an index; may be nil
	Readers int              // that catch up at once
	Window  time.Duration    // of a round of live events
}

func (h HistoryCost) fullLog(ctx context.Context, launch harness.Launcher, sheet *harness.Sheet) (err error) {
	if h.Log.Dir == "" {
		if h.Log.Dir, err = os.MkdirTemp("", "sluicebench"); err != nil {
			return err
		}
		defer func(dir string) { err = errors.Join(err, os.RemoveAll(dir)) }(h.Log.Dir)
	}
	h.Log.Dir = filepath.Join(h.Log.Dir, units.FormatSize(h.Log.Bytes))
	if _, err := os.Stat(h.Log.Dir); errors.Is(err, os.ErrNotExist) {
		sheet.Logf("filling a log in %s", h.Log.Dir)
		fill := func(r *harness.Relay) error { return h.fill(ctx, r) }
		// One request at a time goes faster on one thread.
		if err := h.Log.serve(ctx, launch, fill, "SLUICE_HISTORY_SYNC=off", "GOMAXPROCS=1"); err != nil {
			return errors.Join(err, os.RemoveAll(h.Log.Dir)) // a later run would take it for full
		}
	}
	if err := h.starts(ctx, launch, sheet); err != nil {
		return err
	}
	return h.Log.serve(ctx, launch, func(r *harness.Relay) error {
		index, err := r.Metric("sluice_index_bytes")
		if err != nil {
			return err
		}
		sheet.Add("start", "index and summaries in % of the log's size, by the relay's estimate", "%.2f", 100*index/float64(h.Log.Bytes))
		return errors.Join(lookUpSessions(ctx, r, sheet), h.catchUp(ctx, r, sheet), h.disturb(ctx, r, sheet))
	})
}

// serve calls f once a new relay has read the log back.
func (l FullLog) serve(ctx context.Context, launch harness.Launcher, f func(*harness.Relay) error, env ...string) (err error) {
	relay, err := launch.Start(append(env, "SLUICE_DATA="+l.Dir, "SLUICE_HISTORY="+units.FormatSize(l.Bytes))...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, relay.CloseChecked()) }()
	for len(relay.Problems()) == 0 {
		res, err := relaytest.Get(relay.Addr, "/readyz", loadTimeout)
		if err == nil && res.Status == http.StatusOK {
			return f(relay)
		}
		if err := errors.Join(err, client.Pause(ctx, 50*time.Millisecond)); err != nil {
			return err
		}
	}
	return ErrFailed
}

// fill posts as much text as the log may hold. With one publisher, each request
// is a batch.
func (h HistoryCost) fill(ctx context.Context, relay *harness.Relay) error {
	const lines = 3
	source, err := fleet.New(fleet.Config{Seed: 1, Agents: 20, Rate: 200, Start: time.Now()})
	headBytes := int64(len(appendPostHead(nil, lines, 1000)))
	for left := h.Log.Bytes; err == nil && left > 0; {
		var out load.IngestOutcome
		h.Events = lines * int(min(left>>12+1, 1000))
		_, out, err = h.post(ctx, relay, source, Load{Lines: lines, Conns: 1})
		left -= out.Bytes - out.Requests*headBytes
	}
	return err
}

// starts compares the CPU time until ready, and the heap then, with the base's.
func (h HistoryCost) starts(ctx context.Context, launch harness.Launcher, sheet *harness.Sheet) error {
	if h.Log.Base == nil {
		sheet.Add("start", "CPU and heap against the base", "not measured: no base")
		return nil
	}
	var heaps pairFigures
	seconds, err := h.alternate(func(side int) (seconds float64, err error) {
		err = h.Log.serve(ctx, []harness.Launcher{h.Log.Base, launch}[side], func(r *harness.Relay) error {
			cpu, cpuErr := load.CPUTime(r.PID())
			heap, err := heapOf(r)
			seconds, heaps[side] = cpu.Seconds(), append(heaps[side], 100*heap/float64(h.Log.Bytes))
			return errors.Join(cpuErr, err)
		})
		return seconds, err
	})
	if err != nil {
		return fmt.Errorf("start: %w", err)
	}
	sheet.Add("start", "CPU until ready, relay / base", "%s", seconds.format("%.2f / %.2f s, ratio %s", quotient))
	sheet.Add("start", "whole heap in % of the log's size, relay - base", "%s", heaps.warm().format("%.2f - %.2f, difference %s", difference))
	return nil
}
