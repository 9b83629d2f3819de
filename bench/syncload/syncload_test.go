package syncload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	// The test binary also stands in for sluicebench.
	if slices.Contains(os.Args, RelayCommand) {
		os.Exit(testrelay.Serve())
	}
	if i := slices.Index(os.Args, ProbeCommand); i >= 0 {
		if err := Probe(context.Background(), os.Args[i+2], 50*time.Millisecond, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// TestBenchmark: every table has its figures, and no load fails.
func TestBenchmark(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	b := Benchmark(Sizes{Push: 500 * time.Millisecond, Events: 1000, Chunks: 8, Devices: owners}, self, "")
	run, err := runner.Run(t.Context(), b, runner.Options{})
	if err != nil {
		t.Fatal(err)
	}
	wants := []string{"| no group commit |", "time against " + barePull, "p99 against beside nothing"}
	for _, table := range b.Tables {
		wants = append(wants, "## "+table.Title)
	}
	report := run.Markdown()
	for _, want := range wants {
		if !strings.Contains(report, want) {
			t.Errorf("no %q in\n%s", want, report)
		}
	}
}

func TestProberNoticesWrongDeliveries(t *testing.T) {
	f := func(want error, numbers ...int) {
		t.Helper()
		rest := numbers
		next := func(time.Duration) (relaytest.Block, error) {
			if len(rest) == 0 {
				return relaytest.Block{}, io.EOF
			}
			block := relaytest.Block{Data: fmt.Sprintf(`{"id":"probe-%d"}`, rest[0])}
			rest = rest[1:]
			return block, nil
		}
		if err := readEvents(next, 3, func(int) {}); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", numbers, err, want)
		}
	}
	f(nil, 0, 1, 2)
	f(io.EOF, 0, 1)
	f(errStatus, 0, 0, 1)
	f(errStatus, 0, 2, 1)
}

// TestLoads: each load does against a relay what it says, and counts it.
func TestLoads(t *testing.T) {
	p := testrelay.SpawnKilled(t, "SLUICE_DATA="+t.TempDir())
	r := &server.Server{Relay: *p}
	ctx := t.Context()
	// In which each owner's device has to be there.
	perSecond, h, err := push(ctx, r.Addr, "o", 2, 3*time.Second)
	if err != nil || perSecond <= 0 || h.Count() < owners {
		t.Fatalf("push: %v, %.0f events/s, %d pushes", err, perSecond, h.Count())
	}
	for name, want := range map[string]int64{"sluice_sync_events_total": 2 * h.Count(), "sluice_sync_owners": owners} {
		if got, err := p.Metric(name); err != nil || got != float64(want) {
			t.Errorf("the relay counts %s %v after %d pushes of 2 events, %v", name, got, h.Count(), err)
		}
	}
	if err := fill(ctx, r.Addr, "puller", 2000); err != nil {
		t.Fatal(err)
	}
	got, err := pull(ctx, r.Addr, puller, puller, nil)
	if err != nil || got.events != 2000 || got.bytes < 2000*1000 || got.pages.Count() != 3 {
		t.Errorf("pull: %v, %d events, %d bytes, %d pages", err, got.events, got.bytes, got.pages.Count())
	}
	for _, get := range []bool{false, true} {
		if perSecond, err := blobs(ctx, r.Addr, 10, "x", get); err != nil || perSecond <= 0 {
			t.Errorf("chunks, get %v: %v, %f", get, err, perSecond)
		}
	}
	w, err := wait(ctx, r, 2*owners)
	if err != nil || w.wake.Count() != 2*owners || w.wake.Min() <= 0 {
		t.Errorf("wait: %v, %+v", err, w)
	}
	var out bytes.Buffer
	if err := Probe(ctx, r.Addr, 200*time.Millisecond, &out); err != nil {
		t.Fatal(err)
	}
	var l Latency
	if err := json.Unmarshal(out.Bytes(), &l); err != nil || l.Events != probeRate/5 || l.P50 <= 0 || l.P99 < l.P50 || l.Max < l.P99 {
		t.Errorf("probe: %v, %+v", err, l)
	}
}

// TestLoadsFail: a relay that refuses is an error, not a figure.
func TestLoadsFail(t *testing.T) {
	p := testrelay.SpawnKilled(t, "SLUICE_DATA="+t.TempDir(), "WRITES_DISABLED=1")
	if _, _, err := push(t.Context(), p.Addr, "o", 1, time.Minute); err == nil {
		t.Error("pushes that were refused are counted")
	}
	if _, err := blobs(t.Context(), p.Addr, 1, "x", true); err == nil {
		t.Error("chunks that are not there are counted")
	}
}

// TestDeviceLoads: what is sealed here is opened by the bare client, and is what
// a device comes to hold.
func TestDeviceLoads(t *testing.T) {
	p := testrelay.SpawnKilled(t, "SLUICE_DATA="+t.TempDir())
	o, err := newOwner()
	if err != nil {
		t.Fatal(err)
	}
	const events = 2300
	if err := o.fill(t.Context(), p.Addr, events); err != nil {
		t.Fatal(err)
	}
	if n, err := o.bare(t.Context(), p.Addr); err != nil || n != events {
		t.Errorf("pulled and opened %d of %d, %v", n, events, err)
	}
	if n, err := o.firstSync(t.Context(), p.Addr); err != nil || n != events {
		t.Errorf("a device holds %d rows of %d, %v", n, events, err)
	}
	stranger, err := newOwner()
	if err != nil {
		t.Fatal(err)
	}
	if n, err := stranger.bare(t.Context(), p.Addr); err == nil {
		t.Errorf("an owner that is not there: %d events", n)
	}
}
