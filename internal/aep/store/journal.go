package store

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// journalStore is the store of a relay with a history. The journal appends
// events to the durable log, and its sink ingests them from there (R803).
type journalStore struct {
	s *Store
	j *history.Journal
}

// UseJournal sends all events through j, and returns the sink with which to start it.
// Call it after attach and before serving.
func (s *Store) UseJournal(j *history.Journal) history.Sink {
	s.backend = journalStore{s, j}
	s.derived.UseJournal(j)
	return &sink{ItemSource: s.derived, s: s, j: j, derived: s.derived}
}

func (js journalStore) Accepts(f *hub.Fleet) bool { return js.j.HasRoom(f.Name) }
func (journalStore) Durable() bool                { return true }

func (js journalStore) stalledFor() time.Duration { return js.j.Stats().StalledFor }

func (js journalStore) CatchUp(done func(error)) {
	if err := js.j.Barrier(done); err != nil {
		done(err)
	}
}

// Submit does not wait for the append. It fails at once if the journal is full
// (R807).
func (js journalStore) Submit(sub Submission) Progress {
	w, f, from, first, count := sub.Worker, sub.Fleet, sub.From, sub.Events[0], len(sub.Events)
	var opened []string
	if js.s.hub.Auth.Enabled() {
		opened = f.BeginSessions(sub.Events)
	}
	add := js.j.Submit
	waits := sub.MayWait && !js.s.IsShut()
	switch {
	case waits:
		add = js.j.EnqueueShared
	case sub.Pipelined:
		add = js.j.Enqueue
	case sub.Ahead:
		add = js.j.SubmitAhead // a full disk must not refuse a command, which is never stored (R868)
	}
	records, receipt := recordsOf(f, sub.Events), sub.Receipt
	records[count-1].Receipt = receipt
	gate, cost, ahead := sub.gate, sub.cost, sub.Ahead
	err := add(records, func(err error) {
		js.s.settle(gate, cost)
		if err == nil && receipt != nil && receipt.Kind == 0 { // the batch was trimmed before it was read
			*receipt = js.Head()
		}
		w.addResult(func() {
			f.EndOpening(opened)
			if err == nil {
				js.s.ingested.Add(int64(count))
			}
			from.OnStored(first, err)
		})
		if err != nil || ahead { // otherwise sink.Committed follows
			w.postResults()
		}
	})
	if err != nil {
		js.s.settle(gate, cost)
		f.EndOpening(opened)
		from.OnStored(first, err)
		return Finished
	}
	if sub.Pipelined && !waits {
		js.Hurry(w)
	}
	return Queued
}

func recordsOf(f *hub.Fleet, events []*aep.Event) []history.Record {
	stamp := f.CurrentStamp()
	records := make([]history.Record, len(events))
	for i, ev := range events {
		records[i] = history.Record{Kind: history.KindEvent, Stamp: stamp, Fleet: f.Name, Session: ev.Session(), Text: ev.Text(), Parsed: ev}
		if ev.Class() != aep.ClassOrdinary {
			records[i].Kind = history.KindTransient // heartbeats and commands matter only live (R805)
		}
	}
	return records
}

// Hurry flushes the journal after the loop's current reads, so that a burst forms one
// batch even if it takes several reads.
func (js journalStore) Hurry(w *Worker) {
	if w.flushDue {
		return
	}
	w.flushDue = true
	w.Loop().PostOrLater(func() {
		w.flushDue = false
		js.j.Flush()
	})
}

// Delete appends a marker, even for a session that memory no longer holds. Every relay
// drops the session when it reads the marker.
func (js journalStore) Delete(f *hub.Fleet, session string, done func(string, error)) error {
	marker := []history.Record{{Kind: history.KindDelete, Fleet: f.Name, Session: session}}
	return js.j.Submit(marker, func(err error) { done(erasure(js.j.State(), time.Now()), err) })
}

// erasure returns the JSON members that say when deleted events leave the disk.
func erasure(log history.State, now time.Time) string {
	switch {
	case !log.CarriesTransient: // only a cluster's stream does
		return `"history":"file"`
	case log.MaxAge == 0:
		return `"history":"cluster"`
	}
	return fmt.Sprintf(`"history":"cluster","expires":%q`, now.Add(log.MaxAge).UTC().Format(time.RFC3339))
}
