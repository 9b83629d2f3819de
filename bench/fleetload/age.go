package fleetload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Age has the sizes of the benchmark "age".
type Age struct {
	Bytes   int64         // the limit of a full history
	Window  time.Duration // in which an idle relay is watched
	Streams Fleet         // its Rounds are also those of the burst; its Rates replace the search
	Buffers Buffers
	Only    []string // some of ageParts; none means all
}

// The full run, and a smoke test with meaningless figures. The streams have no budget, because a
// rough search could not show a difference of a tenth.
var (
	StandardAge = Age{
		Bytes: 128 << 20, Window: 10 * time.Second,
		Streams: Fleet{Consumers: StandardConsumers, Rounds: 2, Step: Standard.Step},
		Buffers: Buffers{Bytes: 1 << 30, Rate: firstStreamRate, Step: 8 * time.Second, Rounds: 3},
	}
	QuickAge = Age{
		Bytes: 2 << 20, Window: 200 * time.Millisecond,
		Streams: Fleet{Consumers: MinConsumers, Clients: 1, Rounds: 1, Step: 100 * time.Millisecond, Rates: []float64{commonRate}},
		Buffers: Buffers{Bytes: 2 << 20, Rate: lowStreamRate, Step: 200 * time.Millisecond, Rounds: 1},
	}
)

var ageParts = []string{"burst", "cold", "idle", "streams", "buffers"}

// The names of the loads.
const (
	emptyBurst, fullBurst     = "burst, empty", "burst, full"
	emptyStreams, fullStreams = "streams, empty", "streams, full"
	coldBackup                = "cold backup"
	coldStart, coldScan       = "cold start", "cold scan"
	idleAlone, idleSubscribed = "idle", "idle, with subscribers"
)

const (
	// ageFleets share a full history. With few fleets or large rows, trimming looks cheap.
	ageFleets = 40
	// ageTurns is how many times its limit a full history has been sent. Until its pages have
	// been reused, a file is in order, and cold reads look cheap.
	ageTurns = 3

	// The folders in which the servers keep their histories, within server.Server.Dir.
	relayFolder, natsFolder = "data", "jetstream"
)

var (
	writtenPerByte = results.Measure{Name: "written per byte", Unit: results.Number}
	diskRequests   = results.Measure{Name: "requests", Unit: results.Count}
	requestsPerMB  = results.Measure{Name: "requests per MB of the file", Unit: results.Count}
	diskRead       = results.Measure{Name: "read", Unit: results.Bytes}
	historyFile    = results.Measure{Name: "file", Unit: results.Bytes}
	coldTime       = results.Measure{Name: "time", Unit: results.Nanos}
	cpuPerHour     = results.Measure{Name: "CPU an hour", Unit: results.Nanos}
)

// aging is one run of Age. Each server's history is filled once, and every trial gets a copy.
type aging struct {
	Age
	dir        string             // has the filled folders
	natsEvents int                // how many filled the stream
	highest    map[string]float64 // of each server's last search
}

// Benchmark returns the selected parts of "age".
func (o Age) Benchmark() (b runner.Benchmark, err error) {
	if err := o.check(); err != nil {
		return b, err
	}
	o.Streams.Clients, err = readLimits().fit(streamsOf(o.Streams.Consumers).connections(), o.Streams.Clients)
	if err != nil {
		return b, err
	}
	a := &aging{Age: o, highest: map[string]float64{}}
	a.dir, err = os.MkdirTemp("", "sluicebench")
	if err != nil {
		return b, err
	}
	b = runner.Benchmark{Layout: o.layout(), Rounds: o.Streams.Rounds, Close: func() { _ = os.RemoveAll(a.dir) }}
	add := func(name string, once bool, spec server.Spec, play func(context.Context, *runner.Trial) error) {
		b.Loads = append(b.Loads, runner.Load{Name: name, Once: once, Servers: []server.Spec{spec}, Open: runner.EachRound(play)})
	}
	if o.wants("idle") { // first, while the disk has nothing to write
		add(idleAlone, true, a.relay("SLUICE_HISTORY=1GiB", "SLUICE_DELAY=0", "SLUICE_ADMIN=off"), a.idle)
	}
	if o.wants("burst") || o.wants("cold") || o.wants("streams") {
		add("filling", true, a.relay("SLUICE_HISTORY_SYNC=off", "SLUICE_DELAY=0", smallBuffers), a.fillRelay)
	}
	if o.wants("burst") {
		add(emptyBurst, false, a.relay(), a.burst(emptyBurst))
		add(fullBurst, false, a.full(a.relay()), a.burst(fullBurst))
	}
	if o.wants("cold") {
		add(coldBackup, true, a.full(a.relay(smallBuffers)), backUpCold)
		add(coldStart, true, a.full(a.relay()), startCold)
		add(coldScan, true, a.full(a.relay(smallBuffers)), scanCold)
	}
	if o.wants("streams") {
		relay, nats := a.streamsOn(sluiceDelay), a.streamsOn(natsName)
		add("filling", true, a.streamSpec(nats), a.fillNATS)
		for _, s := range []setup{relay, nats} {
			add(emptyStreams, false, a.streamSpec(s), a.searchStreams(emptyStreams, s))
			add(fullStreams, false, a.full(a.streamSpec(s)), a.searchStreams(fullStreams, s))
		}
	}
	if o.wants("buffers") {
		b.Loads = append(b.Loads, a.buffersLoad())
	}
	return b, nil
}

func (o Age) check() error {
	for _, part := range o.Only {
		if !slices.Contains(ageParts, part) {
			return fmt.Errorf("%w: %q is none of the parts %v", runner.ErrOptions, part, ageParts)
		}
	}
	if o.Window < 100*time.Millisecond {
		return fmt.Errorf("%w: the window must be at least 100ms, not %v", runner.ErrOptions, o.Window)
	}
	return o.Streams.check()
}

func (o Age) wants(part string) bool { return len(o.Only) == 0 || slices.Contains(o.Only, part) }

// smallBuffers keeps a start from reading much of the history into the replay buffers.
const smallBuffers = "AEP_BUFFER_BYTES=1MiB"

func (o Age) limit() string { return fmt.Sprint("SLUICE_HISTORY=", units.FormatSize(o.Bytes)) }

// relay returns a relay without TLS, with a grant for each fleet. env overrides its settings.
func (a *aging) relay(env ...string) server.Spec {
	spec := server.Sluice(append([]string{"SLUICE_SURFACES=aep", a.limit(), fmt.Sprint("SLUICE_DELAY=", delay)}, env...)...)
	spec.Prepare = setup{contestant: &contestant{}, shape: Shape{Teams: ageFleets}}.writeAccess
	return spec
}

func historyFolder(spec server.Spec) string {
	if spec.Program.IsOurs() {
		return relayFolder
	}
	return natsFolder
}

// keep stops a server, and keeps its history as the full one.
func (a *aging) keep(s *server.Server) error {
	s.Shutdown(time.Minute)
	folder := historyFolder(s.Spec)
	return errors.Join(s.CheckLog(), os.Rename(filepath.Join(s.Dir, folder), filepath.Join(a.dir, folder)))
}

// full returns a spec that starts on a copy of the full history, also when a search replaces it.
func (a *aging) full(spec server.Spec) server.Spec {
	prepare, folder := spec.Prepare, historyFolder(spec)
	if spec.Program.IsOurs() {
		spec.Env = append(slices.Clone(spec.Env), a.limit())
	}
	spec.Prepare = func(ctx context.Context, s *server.Server) ([]string, error) {
		err := copyByPages(filepath.Join(s.Dir, folder), filepath.Join(a.dir, folder))
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: its history was not filled", server.ErrUnavailable)
		}
		if err != nil || prepare == nil {
			return nil, err
		}
		return prepare(ctx, s)
	}
	return spec
}

// copyByPages copies a folder, and syncs its files. It writes single pages, as SQLite does: larger
// writes get larger units of the page cache, and a later change to a page then counts as a write
// of its whole unit.
func copyByPages(to, from string) error {
	page := make([]byte, 4<<10)
	return fs.WalkDir(os.DirFS(from), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.Mkdir(filepath.Join(to, path), 0o700)
		}
		source, err := os.Open(filepath.Join(from, path))
		if err != nil {
			return err
		}
		defer source.Close()
		target, err := os.OpenFile(filepath.Join(to, path), os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		// The wrappers hide the methods with which files copy themselves in one piece.
		_, err = io.CopyBuffer(struct{ io.Writer }{target}, struct{ io.Reader }{source}, page)
		return errors.Join(err, target.Sync(), target.Close())
	})
}

// checkFullness fails unless a relay has dropped events for space exactly if its history is
// reported as full (FLEETLOAD-5). The relay counts them only now and then, so it may have to wait.
func checkFullness(ctx context.Context, s *server.Server, full bool) error {
	for end := time.Now().Add(agePatience); time.Now().Before(end) && ctx.Err() == nil; pause(ctx, 50*time.Millisecond) {
		dropped, err := s.Metric("sluice_history_dropped_early_events_total")
		switch {
		case err != nil || (dropped > 0) == full:
			return err
		case !full:
			return fmt.Errorf("the history is not empty: it has dropped %.0f events", dropped)
		}
	}
	return errors.New("the history is not full: it has dropped no event")
}

func (o Age) layout() results.Layout {
	relay := server.Sluice().Name
	goal := func(name string, m results.Measure, bound float64, against ...results.Key) results.Goal {
		return results.Goal{Title: name + ": " + m.Name, Measure: m, Of: results.Key{Load: name, Server: relay}, Against: against, Limit: results.AtMost, Bound: bound}
	}
	rate := func(title, name string, limit results.Limit, bound float64) results.Goal {
		return results.Goal{
			Title: fullStreams + ": events/s of " + title, Measure: results.EventsPerSecond, Limit: limit, Bound: bound,
			Of: results.Key{Load: fullStreams, Server: name}, Against: []results.Key{{Load: emptyStreams, Server: name}},
		}
	}
	empty := results.Key{Load: emptyBurst, Server: relay}
	return results.Layout{
		Name: "age", Title: "A full history, full buffers, a cold file and an idle relay",
		Method: fmt.Sprintf("A full history has a limit of %s, and has been sent %d times as much: the demo's events, in rows of 1 to 16, from %d fleets. "+
			"Each server starts on a copy of it. In the summary, the other figure is that of an empty history.", units.FormatSize(o.Bytes), ageTurns, ageFleets),
		Goals: []results.Goal{
			goal(fullBurst, results.CPUPerEvent, 1.4, empty), goal(fullBurst, writtenPerByte, 2, empty),
			goal(coldBackup, requestsPerMB, 16.5), // a fifth of 420,000 requests for 5.1 GB
			goal(idleAlone, stepMeasures.wakeUps, 100), goal(idleAlone, cpuPerHour, float64(15*time.Second)),
			goal(idleSubscribed, stepMeasures.wakeUps, 150),
			rate("Sluice", relay, results.AtLeast, 0.9), rate("NATS JetStream", natsName, "", 0),
		},
		Tables: []results.Table{
			{
				Title: "A burst", Loads: []string{emptyBurst, fullBurst},
				Note: fmt.Sprintf("Each fleet sends %d events, and all wait until those are synced. That repeats for a quarter of the limit. Nobody subscribes.", o.burstRow()),
			},
			{
				Title: "A cold file", Loads: []string{"cold *"},
				Note: "The full history's file is dropped from the page cache before each row, but fits in it, so a second pass over it is free. " +
					"A start ends when the relay is ready. A scan looks through one fleet's history for a type that it lacks. Requests are those of the whole device.",
			},
			{
				Title: "An idle relay", Loads: []string{"idle*"},
				Note: fmt.Sprintf("The relay has an empty history, no delay and no admin listener, and is watched for %v. Then %d subscribers follow it as the public clients do. "+
					"Wake-ups are the voluntary context switches of all its threads.", o.Window, idleSubscribers),
			},
			{
				Title: "The streams' highest rate", Loads: []string{"streams, *"},
				Note: "The load, the servers and the search are those of \"sluicebench fleet --only streams\", but an empty history has no limit that it could reach. " +
					"The agents belong to one of the fleets, which as the largest soon drops its own rows. " +
					"The full stream of NATS has the full history's limit as its max_bytes, and has been sent as much, in the streams' events.",
			},
			o.Buffers.table(),
		},
	}
}
