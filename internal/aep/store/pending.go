package store

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// maxSparePending bounds a loop's free list of pendingSubmissions. It is about the number of
// events in two full commits, and they take 450 KB.
const maxSparePending = 1024

// pendingSubmission is a submission that the journal has queued and not yet answered. Those
// with a single event from a socket are reused through a free list, so that such an event needs
// no allocation here. It belongs to the journal's goroutine from the submission until finish,
// and to the loop before and after.
type pendingSubmission struct {
	// Set once.
	worker *Worker
	done   func(error) // finish, bound once
	result func()      // report, likewise

	js      journalStore
	sub     Submission // without Events, which are borrowed
	first   *aep.Event
	records []history.Record
	events  []entry.Prepared // of the records
	opened  []string         // see hub.Fleet.BeginSessions
	err     error
}

// newPending makes the records of a submission. Loop only.
func (w *Worker) newPending(js journalStore, sub *Submission) *pendingSubmission {
	var p *pendingSubmission
	if last := len(w.sparePending) - 1; last >= 0 && len(sub.Events) == 1 {
		p = w.sparePending[last]
		w.sparePending = w.sparePending[:last]
	} else {
		p = &pendingSubmission{worker: w}
		p.done = p.finish
		p.result = p.report
	}
	p.js = js
	p.sub = *sub
	p.sub.Events = nil
	p.first = sub.Events[0]
	if js.s.hub.Auth.Enabled() {
		p.opened = sub.Fleet.BeginSessions(sub.Events)
	}

	stamp := sub.Fleet.CurrentStamp()
	p.records = slices.Grow(p.records, len(sub.Events))
	p.events = slices.Grow(p.events, len(sub.Events))[:len(sub.Events)]
	for i, ev := range sub.Events {
		p.events[i] = sub.Fleet.Key.Prepare(ev)
		kind := history.KindEvent
		if ev.Class() != aep.ClassOrdinary {
			kind = history.KindTransient // heartbeats and commands matter only live (R805)
		}
		p.records = append(p.records, history.Record{
			Kind: kind, Stamp: stamp, Fleet: sub.Fleet.Name, Session: ev.Session(), Text: ev.Text(), Parsed: &p.events[i],
		})
	}
	p.records[len(p.records)-1].EndCursor = sub.EndCursor
	return p
}

// finish receives the journal's answer, and queues report to run on the submitter's loop.
func (p *pendingSubmission) finish(err error) {
	p.js.s.settle(p.sub.charge)
	if endCursor := p.sub.EndCursor; err == nil && endCursor != nil && endCursor.Kind == 0 { // the batch was trimmed before it was read
		*endCursor = p.js.Head()
	}
	p.err = err
	s, w := p.js.s, p.worker
	ahead := p.sub.Ahead // the loop may take p back at once
	w.addResult(p.result)
	if err != nil || ahead { // otherwise sink.Committed follows
		s.releaseHeld()
		w.postResults()
	}
}

// report tells the submitter. Loop only.
func (p *pendingSubmission) report() {
	p.sub.Fleet.EndOpening(p.opened)
	if p.err == nil {
		p.js.s.ingested.Add(int64(len(p.records)))
	}
	p.sub.From.OnStored(p.first, p.err)

	// After an error, the journal may still hold the records.
	w := p.worker
	if p.err == nil && p.sub.Pipelined && len(p.records) == 1 && len(w.sparePending) < maxSparePending {
		clear(p.records)
		clear(p.events)
		*p = pendingSubmission{worker: w, done: p.done, result: p.result, records: p.records[:0], events: p.events[:0]}
		w.sparePending = append(w.sparePending, p)
	}
}
