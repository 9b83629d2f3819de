package fleetload

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/server"
)

// smallMemoryLimit is a small container's. It has room for a hundred times what the
// standard readers miss, but not for a copy for each of them.
const smallMemoryLimit = "SLUICE_MEMORY_LIMIT=256MiB"

// The measures that only a Backlog has.
var (
	peakMemory          = results.Measure{Name: "peak memory", Unit: results.Bytes}
	disconnectedReaders = results.Measure{Name: "disconnected", Unit: results.Count}
	allDisconnects      = results.Measure{Name: "disconnects in all", Unit: results.Count}
)

// Backlog sizes a case in which all readers follow one session, and fall
// behind by the same events.
type Backlog struct {
	Readers   int
	DataBytes int           // of each event, without its envelope
	Rate      float64       // events a second
	Length    time.Duration // for how long events are published, at most
	Pause     time.Duration // for how long the readers of a flood do not read
	LinkBytes int           // what a reader that comes back can read in a second; 0 is no limit
	Lag       time.Duration // as in Return
	Limit     time.Duration // as in Return
	Hurries   bool          // a late publisher does not pause between batches
}

func (b *Backlog) events() int { return int(b.Rate * b.Length.Seconds()) }

// pattern returns what follows the head of each event. The data is random, so
// that no server can compress it away.
func (b *Backlog) pattern() []byte {
	data := make([]byte, b.DataBytes/2)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // it never fails
	const members = `,"type":"tool.completed","time":%q,"capture":"full","data":{"result":"%s"}}`
	return fmt.Appendf(nil, members, time.Now().UTC().Format(time.RFC3339), hex.EncodeToString(data))
}

// withBacklog returns the options of such a case.
func (o Return) withBacklog(b Backlog) *Return {
	o.backlog = &b
	o.Readers = b.Readers
	o.Rate = b.Rate
	o.Lag = b.Lag
	o.Limit = b.Limit
	o.Teams = false
	o.Spread = 0
	return &o
}

// adaptToCase gives a server the settings that only some cases have.
func adaptToCase(spec *server.Spec, c string) {
	comesBack := c == caseLarge || c == caseCrowd
	switch {
	case c == caseFlood || c == caseSteady:
		spec.TLS = false // decrypting would make the client slower than the servers
		if spec.Name == "nats" {
			spec.Program = server.NATS("nats-flood.conf")
		}
	case comesBack && spec.Program.IsOurs():
		spec.Env = []string{smallMemoryLimit}
	case comesBack && spec.Name == "centrifugo-redis":
		// Each reader fetches the events from Redis, which takes longer than the default allows.
		spec.Env = []string{"CENTRIFUGO_ENGINE_REDIS_IO_TIMEOUT=30s"}
	}
}

func (o Return) floodTable() results.Table {
	b := o.Flood
	return backlogTable(caseFlood, "Readers that pause in a flood", fmt.Sprintf(
		"%d readers without TLS follow one session, which sends %.0f events a second, each with %d bytes of data. After %v, all stop reading for %v.\n"+
			"The time runs from the end of that pause until none is more than %v behind.\n"+
			"The flood ends %v after the pause, so a longer time means that they stayed behind while it lasted.",
		b.Readers, b.Rate, b.DataBytes, o.Steady, b.Pause, b.Lag, b.Length-o.Steady-b.Pause))
}

func (o Return) largeTable() results.Table {
	b := o.Large
	return backlogTable(caseLarge, "Readers that come back over large events", fmt.Sprintf(
		"%d readers with TLS follow one session, and miss %d events with %d kB of data each. All then come back at once.\n"+
			"The relay has `%s`, and the peers have no limit.",
		b.Readers, b.events(), b.DataBytes/1000, smallMemoryLimit))
}

func (o Return) crowdTable() results.Table {
	b := o.Crowd
	return backlogTable(caseCrowd, "A crowd that comes back over slow links", fmt.Sprintf(
		"%d readers with TLS follow one session, and miss %d events with %d bytes of data each. All then come back at once, and each reads %d kB a second.\n"+
			"The relay has `%s`, and the peers have no limit.",
		b.Readers, b.events(), b.DataBytes, b.LinkBytes/1000, smallMemoryLimit))
}

func backlogTable(c, title, note string) results.Table {
	return results.Table{Title: title, Note: note, Loads: []string{c}, Measures: []results.Measure{
		currentAfter, peakMemory, disconnectedReaders, allDisconnects, failedAttempts, returnCPU, readersCPU, missingEvents,
	}}
}

// catchUp plays one of backlogCases, and records its figures. It records
// the memory and the disconnects even if the readers never become current.
func (t *returnTrial) catchUp(ctx context.Context, c string) error {
	l := t.load
	source, err := newEvents(l.shape)
	if err != nil {
		return err
	}
	publishing, stopPublishing := context.WithCancel(ctx)
	defer stopPublishing()
	publish := func() {
		l.began = time.Now()
		l.running.Go(func() { l.publish(publishing, source) })
	}
	fallBehind := t.missEvents
	if c == caseFlood || c == caseSteady {
		fallBehind = t.pauseInFlood
	}
	since, err := fallBehind(ctx, publish)
	if err != nil {
		return err
	}

	defer t.startProfile(c)()
	began := time.Now()
	cpu, own := t.at.cpu(), ownCPU()
	late := t.await(ctx, 0, t.notCurrent)
	ended := time.Now()
	values := []results.Value{returnCPU.Time(t.at.cpu() - cpu), readersCPU.Time(ownCPU() - own)}
	if late == nil {
		values = append(values, currentAfter.Time(ended.Sub(began)))
		late = t.await(ctx, 0, func() int { return l.behind(l.readers, ended) })
	}
	if c == caseSteady {
		values = append(values, publisherLate.Time(l.worstLateness(time.Now())))
	}
	stopPublishing() // or live deliveries would fill the rest of the profile
	peak, err := t.at.peakBytes()
	if err != nil || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), err)
	}
	counts, err := t.countFaults()
	t.Record(c, slices.Concat(values, counts, []results.Value{
		peakMemory.Of(float64(peak)),
		disconnectedReaders.Of(float64(len(timesAway(l.readers, since)))),
		allDisconnects.Of(float64(l.disconnects.Load())),
		failedAttempts.Of(float64(l.retries.Load())),
	})...)
	if late != nil && t.Spec.Name == baseName {
		t.Note(c, late.Error()) // an earlier build may have the fault that the case looks for
		return err
	}
	return errors.Join(late, err)
}

// pauseInFlood starts the flood, and stops all readers for a while. It returns
// when they read again, with the time from which a disconnect counts.
func (t *returnTrial) pauseInFlood(ctx context.Context, publish func()) (time.Time, error) {
	l := t.load
	t.startReaders(ctx)
	if err := t.await(ctx, 0, t.notCurrent); err != nil {
		return time.Time{}, fmt.Errorf("connecting: %w", err)
	}
	publish()
	pause(ctx, t.options.Steady)
	if count := t.notCurrent(); count > 0 {
		t.Note(t.title, fmt.Sprintf("%d readers were behind even before the pause", count))
	}
	// A reader takes its lock for each event, so it stops reading its socket.
	for _, r := range l.readers {
		r.mu.Lock()
	}
	pause(ctx, t.options.backlog.Pause)
	for _, r := range l.readers {
		r.mu.Unlock()
	}
	return l.began, ctx.Err()
}

// missEvents publishes while the readers are away. It returns when they
// begin to come back, with the time from which a disconnect counts.
func (t *returnTrial) missEvents(ctx context.Context, publish func()) (time.Time, error) {
	l := t.load
	visit, leave := context.WithCancel(ctx)
	t.startReaders(visit) // each needs a position to resume from
	err := t.await(ctx, 0, t.notCurrent)
	leave()
	l.running.Wait()
	if err != nil {
		return time.Time{}, fmt.Errorf("connecting: %w", err)
	}
	pause(ctx, t.options.Steady/3) // until the server has seen them leave
	publish()
	if err := t.await(ctx, 0, func() int { return l.total - int(l.published.Load()) }); err != nil {
		return time.Time{}, err
	}
	back := time.Now()
	t.startReaders(withLink(ctx, t.options.backlog.LinkBytes))
	return back, nil
}
