package restartload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

const (
	// The plan for a team assumes this many events of each agent on each day.
	plannedEventsPerDay = 10_000
	plannedDays         = 90
)

// filling is the result of filling logs. It is stored beside them for later runs.
type filling struct {
	contents
	Held      int64           // events in the first log, to the nearest sample
	DiskBytes int64           // of the first log, after a stop
	CPU       []time.Duration // of each relay
}

// fill gives the logs the same events, a little more than they hold, unless an
// earlier run has filled them all.
func (b *bench) fill(ctx context.Context, logs ...*storedLog) (f filling, err error) {
	record := logs[len(logs)-1].dir + ".json"
	if text, err := os.ReadFile(record); err == nil {
		b.sheet.Logf("using the log in %s", logs[0].dir)
		err = json.Unmarshal(text, &f)
		f.CPU = nil // of another build, perhaps
		return f, err
	}
	b.sheet.Logf("filling %s", logs[0].dir)
	began := time.Now()
	f, err = feedLogs(ctx, logs)
	if err != nil {
		return f, fmt.Errorf("filling %s: %w", logs[0].dir, err)
	}
	b.sheet.Logf("%d events took %.0f s", f.Events, time.Since(began).Seconds())
	text, err := json.Marshal(f)
	return f, errors.Join(err, os.WriteFile(record, text, 0o644))
}

func feedLogs(ctx context.Context, logs []*storedLog) (f filling, err error) {
	var relays []*harness.Relay
	for _, l := range logs {
		if _, err := os.Stat(l.dir); err == nil {
			return f, fmt.Errorf("%s is left from another run; remove it", l.dir)
		}
		if err := l.start(ctx); err != nil {
			return f, err
		}
		relays = append(relays, l.relay)
	}
	total := logs[0].bytes + min(logs[0].bytes/4, 256<<20) // so that it also trims
	events, err := newSource(1, total)
	if err != nil {
		return f, err
	}
	if err := events.feed(ctx, total, relays...); err != nil {
		return f, err
	}
	f.contents = events.contents
	for _, l := range logs {
		cpu, err := load.CPUTime(l.relay.PID())
		if err != nil {
			return f, err
		}
		f.CPU = append(f.CPU, cpu-l.readyCPU)
	}
	held, err := heldSamples(logs[0], f.Samples)
	if err != nil {
		return f, err
	}
	f.Held = f.Events - held[0].Before
	for _, l := range logs {
		if err := l.stop(); err != nil {
			return f, err
		}
	}
	f.DiskBytes, err = logs[0].diskBytes()
	return f, err
}

func (b *bench) reportIngest(f filling) {
	name := "filling " + units.FormatSize(b.Small)
	if len(f.CPU) < 2 {
		b.sheet.Add(name, "CPU per event, relay / base", "not measured: no base, or the logs were kept")
		return
	}
	micros := func(i int) float64 { return f.CPU[i].Seconds() * 1e6 / float64(f.Events) }
	b.sheet.Add(name, "CPU per event, relay / base", "%.2f / %.2f us, ratio %.3f", micros(0), micros(1), micros(0)/micros(1))
}

func (b *bench) reportSpace(f filling) {
	limit, disk := float64(b.Large)/float64(f.Held), float64(f.DiskBytes)/float64(f.Held)
	row := func(name string, events float64) {
		b.sheet.Add(name, "events; of SLUICE_HISTORY; of history.db", "%.0f; %s; %s",
			events, units.RoundSize(int64(events*limit)), units.RoundSize(int64(events*disk)))
	}
	row("the large log", float64(f.Held))
	row("a session of the demo", float64(f.Events)/float64(f.Sessions))
	row(fmt.Sprintf("%d agents for %d days, at %d events a day each", agents, plannedDays, plannedEventsPerDay),
		agents*plannedDays*plannedEventsPerDay)
}
