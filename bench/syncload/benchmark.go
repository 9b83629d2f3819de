package syncload

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// The hidden commands of sluicebench that run the relay and the prober, and their flags.
const (
	RelayCommand = "sync-relay"
	FlagGroup    = "group" // the most pushes in one commit; 0 is the default

	ProbeCommand = "sync-probe"
	FlagAddr     = "addr"
	FlagFor      = "for"
)

// Sizes are those of each load.
type Sizes struct {
	Rounds  int
	Push    time.Duration // duration of one push load
	Events  int           // events to pull
	Chunks  int           // chunks to store and read
	Devices int           // long-polling devices
	Probe   time.Duration // duration of one AEP probe
}

// Standard is the full suite. Quick is a smoke test with meaningless figures.
var (
	Standard = Sizes{Rounds: 3, Push: 8 * time.Second, Events: 100_000, Chunks: 1000, Devices: 10_000, Probe: 8 * time.Second}
	Quick    = Sizes{Rounds: 1, Push: time.Second, Events: 5_000, Chunks: 50, Devices: 200, Probe: 2 * time.Second}
)

var (
	pushesPerCommit = results.Measure{Name: "pushes per commit", Unit: results.Count}
	bytesPerSecond  = results.Measure{Name: "bytes/s", Unit: results.Bytes}
	chunksPerSecond = results.Measure{Name: "chunks/s", Unit: results.Count}
	memoryPerDevice = results.Measure{Name: "memory per device", Unit: results.Bytes}
	elapsed         = results.Measure{Name: "time", Unit: results.Nanos}
)

const ungrouped = "ungrouped"

func (z Sizes) layout() results.Layout {
	return results.Layout{
		Name: "sync", Title: "The sync relay", Method: "The clients, the prober and the relay share the machine.",
		Tables: []results.Table{
			{
				Title: "Pushes", Note: "64 owners push events of 1 KB, and each commit is synced. The p99 is that of a push.",
				Loads: []string{"pushes of *"}, Ratios: []results.Measure{results.EventsPerSecond}, Against: results.Key{Server: ungrouped},
			},
			{Title: "Pulls", Note: fmt.Sprintf("One device pulls %d events in pages of 1,000. The p99 is that of a page.", z.Events), Loads: []string{"pull"}},
			{Title: "Chunks", Note: fmt.Sprintf("%d chunks of 256 KiB travel over %d connections.", z.Chunks, blobConns), Loads: []string{"storing chunks", "reading chunks"}},
			{
				Title: "Waiting devices", Loads: []string{"waiting"},
				Note: fmt.Sprintf("%d devices wait until 64 pushes wake them all. Memory is resident, and excludes the connection.", z.Devices),
			},
			{Title: "Encryption", Note: fmt.Sprintf("Each event has a row of %d bytes.", rowBytes), Loads: []string{"encrypt *", "decrypt *"}},
			{
				Title: "A first sync", Note: fmt.Sprintf("A device with an empty store fetches %d rows.", z.Events),
				Loads: []string{barePull, firstSync}, Ratios: []results.Measure{elapsed}, Against: results.Key{Load: barePull},
			},
			{
				Title: "AEP under sync load", Note: fmt.Sprintf("One subscriber gets %d events a second, in a separate process.", probeRate),
				Loads: []string{"beside *"}, Ratios: []results.Measure{results.P99}, Against: results.Key{Load: neighbours[0].name},
			},
		},
	}
}

// Benchmark returns the suite. self is the path of sluicebench. If relay is empty, the relay is
// the one built into self. Only that can also run without group commit.
func Benchmark(z Sizes, self, relay string) runner.Benchmark {
	usual := server.Sluice("MAX_TOTAL_BYTES=0", "MAX_OWNER_BYTES=1099511627776")
	var rivals []server.Spec
	if relay == "" {
		usual.Program = server.Relay(self, RelayCommand)
		rival := usual.Named(ungrouped)
		rival.Title, rival.Program = "no group commit", server.Relay(self, RelayCommand, "--"+FlagGroup, "1")
		rivals = append(rivals, rival)
	}
	one := []server.Spec{usual}
	all := append([]server.Spec{usual}, rivals...)
	return runner.Benchmark{Layout: z.layout(), Rounds: z.Rounds, Loads: []runner.Load{
		// The rows of a batch cost more than their commit, those of single events less.
		z.pushes("pushes of 100 events", batch, all),
		z.pushes("pushes of one event", 1, all),
		{Name: "pulls and chunks", Servers: one, Open: runner.EachRound(z.reads)},
		{Name: "waiting", Servers: one, Open: runner.EachRound(z.waits)},
		{Name: "encryption", Servers: []server.Spec{{Name: "device"}}, Open: runner.EachRound(z.encryption)},
		{Name: firstSync, Servers: one, Keep: runner.Always, Open: z.firstSyncs},
		{Name: "AEP under sync load", Servers: one, Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
			return z.probes(ctx, t, self)
		})},
	}}
}

// measureOnce is Trial.Measure for a step that stores something, and so cannot be repeated.
func measureOnce(t *runner.Trial, name string, step func() ([]results.Value, error)) error {
	defer t.Profile(name)()
	values, err := step()
	if err == nil {
		t.Record(name, values...)
	}
	return err
}

func (z Sizes) pushes(name string, batch int, servers []server.Spec) runner.Load {
	return runner.Load{Name: name, Servers: servers, Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
		if t.Spec.Name != ungrouped { // its profiles would replace the usual relay's
			defer t.Profile(name)()
		}
		perSecond, h, err := push(ctx, t.Server.Addr, "push", batch, z.Push)
		commits, noCommits := t.Server.Metric("sluice_sync_commits_total")
		requests, noRequests := t.Server.Metric("sluice_sync_commit_requests_total")
		if err := cmp.Or(ctx.Err(), err, noCommits, noRequests); err != nil {
			return err
		}
		t.Record(name, results.EventsPerSecond.Of(perSecond), results.P99.Time(h.Quantile(0.99)), pushesPerCommit.Of(requests/commits))
		return nil
	})}
}

// reads measures pulls and chunks.
func (z Sizes) reads(ctx context.Context, t *runner.Trial) error {
	addr := t.Server.Addr
	if err := fill(ctx, addr, puller, z.Events); err != nil {
		return err
	}
	err := t.Measure("pull", func() ([]results.Value, error) {
		began := time.Now()
		p, err := pull(ctx, addr, puller, puller, nil)
		took := time.Since(began).Seconds()
		return []results.Value{
			results.EventsPerSecond.Of(float64(p.events) / took), bytesPerSecond.Of(float64(p.bytes) / took), results.P99.Time(p.pages.Quantile(0.99)),
		}, cmp.Or(err, expect(p.events, z.Events))
	})
	if err != nil {
		return err
	}
	transfer := func(get bool) func() ([]results.Value, error) {
		return func() ([]results.Value, error) {
			perSecond, err := blobs(ctx, addr, z.Chunks, fmt.Sprint(t.Round), get)
			return []results.Value{chunksPerSecond.Of(perSecond), bytesPerSecond.Of(perSecond * blobBytes)}, err
		}
	}
	if err := measureOnce(t, "storing chunks", transfer(false)); err != nil {
		return err
	}
	return t.Measure("reading chunks", transfer(true))
}

func expect(events, want int) error {
	if events != want {
		return fmt.Errorf("%w: %d events of %d", errStatus, events, want)
	}
	return nil
}

// waits measures devices that wait. It takes no profiles, which would add to the relay's memory.
func (z Sizes) waits(ctx context.Context, t *runner.Trial) error {
	w, err := wait(ctx, t.Server, z.Devices)
	if err == nil {
		t.Record("waiting", memoryPerDevice.Of(w.memoryBytes),
			results.P50.Time(w.wake.Quantile(0.5)), results.P99.Time(w.wake.Quantile(0.99)), results.Slowest.Time(w.wake.Max()))
	}
	return err
}
