package fleetload

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// runAge runs a smoke test of some parts, with only the loads that keep accepts.
func runAge(t *testing.T, o runner.Options, keep func(runner.Load) bool, only ...string) *results.Run {
	t.Helper()
	a := QuickAge
	a.Only, a.Streams.Client = only, []string{os.Args[0], "client"}
	b, err := a.Benchmark()
	if err != nil {
		t.Fatal(err)
	}
	b.Loads = slices.DeleteFunc(b.Loads, func(l runner.Load) bool { return !keep(l) })
	run, err := runner.Run(t.Context(), b, o)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

func hasFigure(t *testing.T, run *results.Run, server string, m results.Measure, loads ...string) {
	t.Helper()
	for _, name := range loads {
		if len(run.Benchmarks[0].Series(results.Key{Load: name, Server: server}, m)) == 0 {
			t.Errorf("%s has no %s under %q:\n%s", server, m.Name, name, run.Markdown())
		}
	}
}

func TestAQuickRunOfAge(t *testing.T) {
	t.Parallel()
	var o runner.Options
	o.Relay = filepath.Join(t.TempDir(), "sluice") // the test's own program has no backup
	if err := testrelay.Build(o.Relay); err != nil {
		t.Fatal(err)
	}
	run := runAge(t, o, func(runner.Load) bool { return true })
	hasFigure(t, run, "sluice", results.CPUPerEvent, emptyBurst, fullBurst)
	hasFigure(t, run, "sluice", historyFile, coldBackup, coldStart, coldScan)
	hasFigure(t, run, "sluice", stepMeasures.wakeUps, idleAlone, idleSubscribed)
	hasFigure(t, run, "sluice", results.EventsPerSecond, emptyStreams, fullStreams)
	hasFigure(t, run, "sluice", results.P99, fullBuffers, collectedBuffers)
	reportHas(t, run, fullStreams+", NATS JetStream, round 1: not available here")
}

// FLEETLOAD-5: a stream has a figure only after its verify.
func TestAgeFillsAStreamOfNATS(t *testing.T) {
	t.Parallel()
	var o runner.Options
	o.Peers = t.TempDir()
	for link, target := range map[string]string{"nats-server": natstest.Program(t), "nats-deployed.conf": "../rivals/peers/nats-deployed.conf"} {
		target, err := filepath.Abs(target)
		if err := errors.Join(err, os.Symlink(target, filepath.Join(o.Peers, link))); err != nil {
			t.Fatal(err)
		}
	}
	run := runAge(t, o, func(l runner.Load) bool { return l.Servers[0].Name == natsName }, "streams")
	hasFigure(t, run, natsName, results.EventsPerSecond, emptyStreams, fullStreams)
}

// FLEETLOAD-5.
func TestRequestsThatCannotBeCountedAreLeftOut(t *testing.T) {
	f := func(c coldReads, wantRequests float64, why string) {
		t.Helper()
		c.fileBytes = 1e6
		values, missing := c.values()
		var requests float64
		for _, v := range values {
			if v.Measure == diskRequests {
				requests = v.Value
			}
		}
		if requests != wantRequests || (missing == "") != (why == "") || !strings.Contains(missing, why) {
			t.Errorf("%+v: %v, %q", c, values, missing)
		}
	}
	f(coldReads{ownBytes: 1e6, disk: load.DiskReads{Requests: 9, Bytes: 1e6}}, 9, "")
	f(coldReads{ownBytes: 1e6, disk: load.DiskReads{Requests: 9, Bytes: 1.1e6}}, 0, "must be quiet")
	f(coldReads{ownBytes: 1e6}, 0, "the device read 0 bytes")
	f(coldReads{ownBytes: 1e6, diskErr: os.ErrNotExist}, 0, "has no counters")
	f(coldReads{inMemory: true, ownBytes: 1e5}, 0, "may not have been cold")
	f(coldReads{disk: load.DiskReads{Requests: 9, Bytes: 1e6}}, 0, "may not have been cold")
}
