package usersload

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
)

func TestOnlyAPeersBacklogIsAnOverload(t *testing.T) {
	f := func(name string, isOurs bool, got load.Tally, wantOverload bool) {
		t.Helper()
		got.Expected = 10
		if err := judgeTally(&got, isOurs); err == nil || errors.Is(err, runner.ErrOverloaded) != wantOverload {
			t.Errorf("%s: %v", name, err)
		}
	}
	f("a peer is behind", false, load.Tally{Deliveries: 9}, true)
	f("a peer delivers nothing", false, load.Tally{}, false)
	f("a peer disconnects", false, load.Tally{Deliveries: 9, ConnsLost: 1}, false)
	f("a peer reorders", false, load.Tally{Deliveries: 9, Disordered: 1}, false)
	f("the relay loses", true, load.Tally{Deliveries: 9}, false)
	f("the relay repeats", true, load.Tally{Deliveries: 10, Repeated: 1}, false)
	f("the relay reorders", true, load.Tally{Deliveries: 9, Disordered: 1}, false)
	if err := judgeTally(&load.Tally{Expected: 10, Deliveries: 10}, true); err != nil {
		t.Errorf("all are delivered: %v", err)
	}
}

func TestALongMedianIsAnOverload(t *testing.T) {
	if at, over := judgeMedian(MaxMedian), judgeMedian(MaxMedian+1); at != nil || !errors.Is(over, runner.ErrOverloaded) {
		t.Errorf("at the bound: %v; over it: %v", at, over)
	}
}

func TestJetStreamsSubscribersGetEachEvent(t *testing.T) {
	nats, err := filepath.Abs(natstest.Program(t))
	if err != nil {
		t.Fatal(err)
	}
	var o runner.Options
	o.Peers = t.TempDir()
	if err := errors.Join(os.CopyFS(o.Peers, os.DirFS("../rivals/peers")), os.Symlink(nats, filepath.Join(o.Peers, "nats-server"))); err != nil {
		t.Fatal(err)
	}
	loads := slices.DeleteFunc(Quick.LightLoads(), func(l runner.Load) bool { return l.Name != "quiet"+Synced })
	loads[0].Servers = slices.DeleteFunc(loads[0].Servers, func(s server.Spec) bool { return s.Name != natsName })
	run, err := runner.Run(t.Context(), runner.Benchmark{Loads: loads}, o)
	if err != nil {
		t.Fatal(err)
	}
	if run.Benchmarks[0].Series(results.Key{Load: loads[0].Name, Server: natsName}, results.P50).Median() <= 0 {
		t.Errorf("no figure in\n%s", run.Markdown())
	}
}
