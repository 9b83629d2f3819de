package restartload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

const (
	// The plan for a team assumes this many events of each agent on each day.
	plannedEventsPerDay = 10_000
	plannedDays         = 90
)

// filling is the result of filling logs. It is stored beside them for later runs.
type filling struct {
	contents
	Held      int64 // events in the first log, to the nearest sample
	DiskBytes int64 // of the first log, after a stop
}

// logSet is some logs of one size that get the same events, a little more than they hold.
type logSet struct {
	logs   []Log
	relays []server.Spec // one for each log
	filling
}

func (s *logSet) record() string { return s.logs[len(s.logs)-1].Dir + ".json" }

func (s *logSet) full() bool { return s.Held > 0 }

// read reads the record of an earlier run, if that has filled all the logs.
func (s *logSet) read() error {
	if text, err := os.ReadFile(s.record()); err == nil {
		return json.Unmarshal(text, &s.filling)
	}
	if i := slices.IndexFunc(s.logs, Log.Exists); i >= 0 {
		return fmt.Errorf("%s is left from another run; remove it", s.logs[i].Dir)
	}
	return nil
}

// fill returns the load that fills the logs, unless they are full. The relays take turns within
// one stream of events, so the last one's Play feeds them all.
func (s *logSet) fill(name string) runner.Load {
	var trials []*runner.Trial
	var before []time.Duration
	return runner.Load{
		Name: name, Servers: s.relays, Once: true, Keep: runner.Always,
		Skip: func(string, int) bool { return s.full() },
		Open: func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
			cpu, err := AwaitReady(ctx, t.Server)
			if err != nil {
				return nil, err
			}
			trials, before = append(trials, t), append(before, cpu)
			if len(trials) < len(s.logs) {
				return func(context.Context) error { return nil }, nil
			}
			return func(ctx context.Context) error { return s.feed(ctx, name, trials, before) }, nil
		},
	}
}

// feed fills the logs and stops their relays, which have used the CPU times before.
func (s *logSet) feed(ctx context.Context, name string, trials []*runner.Trial, before []time.Duration) error {
	first := s.logs[0]
	trials[0].Logf("filling %s", first.Dir)
	total := first.Bytes + min(first.Bytes/4, 256<<20) // so that it also trims
	events, err := newSource(1, total)
	if err != nil {
		return err
	}
	var relays []*server.Server
	for _, t := range trials {
		relays = append(relays, t.Server)
	}
	if err := events.feed(ctx, total, relays...); err != nil {
		return err
	}
	for i, t := range trials {
		cpu, err := t.Server.CPUTime()
		if err != nil {
			return err
		}
		t.Record(name, results.CPUPerEvent.Of(float64(cpu-before[i])/float64(events.Events)))
	}
	held, err := heldSamples(relays[0], events.Samples)
	for _, relay := range relays {
		err = errors.Join(err, relay.StopChecked())
	}
	if err != nil {
		return err
	}
	disk, err := first.diskBytes()
	if err != nil {
		return err
	}
	s.filling = filling{contents: events.contents, Held: events.Events - held[0].Before, DiskBytes: disk}
	text, err := json.Marshal(s.filling)
	return errors.Join(err, os.WriteFile(s.record(), text, 0o644))
}

// recordSpace records how much of the limit, and of the disk, some numbers of events take.
func (s *logSet) recordSpace(t *runner.Trial) {
	row := func(name string, events float64) {
		share := events / float64(s.Held)
		t.Record(name, Events.Of(events), ofLimit.Of(share*float64(s.logs[0].Bytes)), onDisk.Of(share*float64(s.DiskBytes)))
	}
	row("the large log", float64(s.Held))
	row("one session of the demo", float64(s.Events)/float64(s.Sessions))
	row(fmt.Sprintf("%d agents for %d days, at %d events a day each", agents, plannedDays, plannedEventsPerDay),
		agents*plannedDays*plannedEventsPerDay)
}

// diskBytes returns the size of the files in the data directory.
func (l Log) diskBytes() (total int64, _ error) {
	entries, err := os.ReadDir(l.Dir)
	if err != nil {
		return 0, err
	}
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			return 0, err
		}
		total += info.Size()
	}
	return total, nil
}
