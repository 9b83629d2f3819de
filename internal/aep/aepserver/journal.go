package aepserver

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// journalStore is the store of a relay with a history. The journal appends
// events to the durable log, and its sink ingests them from there (R803).
type journalStore struct {
	s *Surface
	j *history.Journal
}

// UseJournal sends all events through j, which must apply them to Sink. Call it
// before serving.
func (s *Surface) UseJournal(j *history.Journal) { s.store = journalStore{s, j} }

func (js journalStore) hasRoom(f *hub.Fleet) bool { return js.j.HasRoom(f.Name) }
func (journalStore) durable() bool                { return true }

func (js journalStore) catchUp(done func(error)) {
	if err := js.j.Barrier(done); err != nil {
		done(err)
	}
}

// submit does not wait for the append. It fails at once if the journal is full
// (R807).
func (js journalStore) submit(sub submission) progress {
	w, f, from, first, count := sub.w, sub.fleet, sub.from, sub.events[0], len(sub.events)
	var opened []string
	if js.s.cfg.Auth.Enabled() {
		opened = f.BeginSessions(sub.events)
	}
	add := js.j.Submit
	if sub.pipelined {
		add = js.j.Enqueue
	} else if _, ok := from.(*dispatch); ok {
		add = js.j.SubmitAhead // R868
	}
	records, receipt := recordsOf(f.Name, sub.events), sub.receipt
	records[count-1].Receipt = receipt
	err := add(records, func(err error) {
		if err == nil && receipt != nil && receipt.Kind == 0 { // the batch was trimmed before it was read
			*receipt = js.head()
		}
		w.onLoop(func() {
			f.EndOpening(opened)
			if err == nil {
				js.s.ingested.Add(int64(count))
			}
			from.onStored(first, err)
		})
	})
	if err != nil {
		f.EndOpening(opened)
		from.onStored(first, err)
		return finished
	}
	if sub.pipelined {
		w.flushSoon(js.j)
	}
	return queued
}

func recordsOf(fleet string, events []*aep.Event) []history.Record {
	records := make([]history.Record, len(events))
	for i, ev := range events {
		records[i] = history.Record{Kind: history.KindEvent, Fleet: fleet, Session: ev.Session(), Text: ev.Text(), Parsed: ev}
		if ev.Class() != aep.ClassOrdinary {
			records[i].Kind = history.KindTransient // R805
		}
	}
	return records
}

// flushSoon flushes j after the loop's current reads, so that a burst forms one
// batch even if it takes several reads.
func (w *worker) flushSoon(j *history.Journal) {
	if w.flushDue {
		return
	}
	w.flushDue = true
	w.Loop().PostOrLater(func() {
		w.flushDue = false
		j.Flush()
	})
}
