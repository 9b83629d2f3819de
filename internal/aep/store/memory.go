package store

import (
	"errors"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// clockEvents is how many events are ingested between two checks of the time budget. Reading
// the clock for each event would slow ingest.
const clockEvents = 16

// ErrInternal says that a panic has stopped a submission or a query.
var ErrInternal = errors.New("internal error")

// memoryStore is the store of a relay without a history. It ingests events on
// their submitter's loop, normally before submit returns.
type memoryStore struct{ s *Store }

func (memoryStore) Accepts(*hub.Fleet) bool   { return true } // submit waits for the log
func (memoryStore) Durable() bool             { return false }
func (memoryStore) stalledFor() time.Duration { return 0 }
func (memoryStore) CatchUp(done func(error))  { done(nil) }

func (m memoryStore) Delete(f *hub.Fleet, session string, done func(string, error)) error {
	m.s.hub.DropSession(f, session, summary.Place{})
	done(`"history":"none"`, nil)
	return nil
}

// Submit ingests as many events as the room in the in-memory log and the loop's time budget
// allow. It ingests the remaining ones later, even if the publisher disconnects meanwhile (R71,
// R79).
func (m memoryStore) Submit(sub Submission) Progress {
	n, full, err := m.ingestSome(sub.Worker.Loop(), &sub)
	m.s.ingested.Add(int64(n))
	if sub.Pipelined {
		// Wake the loops once per socket read, not once per event. Otherwise another loop
		// would start on the first event, and need an extra write for each consumer.
		sub.Worker.AfterInput(sub.Worker.wakeLoops)
	} else {
		m.s.Wake()
	}
	if err != nil || n == len(sub.Events) {
		m.s.settle(sub.charge)
		m.s.releaseHeld()
		sub.From.OnStored(sub.Events[0], err)
		return Finished
	}
	clear(sub.Events[:n])
	rest := sub
	rest.Events = sub.Events[n:]
	if proceed := func() { m.Submit(rest) }; full {
		m.s.WhenRoom(sub.Worker, proceed)
	} else {
		sub.Worker.Loop().Later(proceed)
	}
	return Blocked
}

// ingestSome ingests events until the loop's time budget is used up or the log is
// full, and returns how many are in.
func (m memoryStore) ingestSome(l *loop.Loop, sub *Submission) (n int, full bool, err error) {
	defer func() {
		if r := recover(); r != nil {
			l.CountPanic(r)
			err = ErrInternal
		}
	}()
	if sub.Fleet.Erased() {
		return 0, false, ErrErased
	}
	m.beforeIngest(sub.Fleet)
	var deadline time.Time
	if len(sub.Events) > clockEvents {
		deadline = l.Now().Add(loop.PassBudget)
	}
	stamp := sub.Fleet.CurrentStamp()
	run := &sub.Worker.run
	defer clear(run.entries[:min(len(sub.Events), len(run.entries))])
	for ; n < len(sub.Events); n++ {
		if n > 0 && n%clockEvents == 0 && !l.Now().Before(deadline) {
			break
		}
		at := n % len(run.entries)
		if at == 0 {
			run.prepare(sub.Fleet, sub.Events[n:])
		}
		e := run.entries[at]
		if !m.s.ingestKeyed(sub.Fleet, e, run.keys[at], stamp) {
			return n, true, nil
		}
		if sub.EndCursor != nil && n == len(sub.Events)-1 {
			*sub.EndCursor = m.CursorOf(e)
		}
	}
	return n, false, nil
}

// entryRun is a worker's scratch for the events that it ingests next.
type entryRun struct {
	entries [session.WarmEntries]*stream.Entry
	keys    [session.WarmEntries]session.Key
}

// prepare builds the entries and dedupe keys of as many events as fit into r. It then has the
// session buffers prefetch the memory that inserting them will touch.
func (r *entryRun) prepare(f *hub.Fleet, events []*aep.Event) {
	n := min(len(events), len(r.entries))
	for i, ev := range events[:n] {
		r.entries[i], r.keys[i] = f.Key.Entry(ev), entry.DedupeKey(ev)
	}
	if n > 1 {
		f.Buffers.Warm(r.entries[:n], r.keys[:n])
	}
}

// RequestCommit does nothing, because without a history there are no commits.
func (memoryStore) RequestCommit(*Worker) {}
