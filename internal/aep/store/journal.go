package store

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// errRetired fails a request that has outlasted its Fleet. Its rights were checked against
// sessions that may have changed since, and an erasure would not reach its events (R4510).
var errRetired = errors.New("the fleet was retired during the request")

// journalStore is the backend of a relay with a history. The journal appends events to the
// history (on disk or in NATS), and then passes what is stored to the sink, which inserts it
// into memory (R803).
type journalStore struct {
	s *Store
	j *history.Journal
}

// UseJournal sends all events through j, and returns the sink with which to start it.
// Call it after Attach and before serving.
func (s *Store) UseJournal(j *history.Journal) history.Sink {
	s.backend = journalStore{s, j}
	s.derived.UseJournal(j, &s.applied.mu)
	s.admission.sizing.begin()
	for _, w := range s.workers {
		w.Set().PublishersWait = true // every fleet has an admission window
	}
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
//
// An HTTP request may time out in the journal's queue, because its client is told. A socket's
// event must not: later events of the socket would still be stored, and leave a hole in their
// session. So it is enqueued without a deadline.
func (js journalStore) Submit(sub Submission) Progress {
	p := sub.Worker.newPending(js, &sub)
	waits := sub.MayWait && (js.s.sharesWhenQuiet || js.j.IsBusy()) && !js.s.IsShut()
	from := history.Origin{Awaited: sub.isAwaited(), Fleet: sub.Fleet}
	if sub.Pipelined { // a request's connection has nothing else waiting
		from.Sender = sub.Sender
	}
	var err error
	switch {
	case sub.Fleet.Erased():
		err = ErrErased
	case !sub.Fleet.NoteUse():
		err = errRetired
	case waits:
		// Each commit costs a sync of the disk, so routine events share one (R1910).
		err = js.j.EnqueueShared(from, p.records, p.done)
	case sub.Pipelined:
		err = js.j.Enqueue(from, p.records, p.done)
	case sub.Ahead: // a full disk must not refuse a command, which is never stored (R868)
		err = js.j.SubmitAhead(from, p.records, p.done)
	default:
		err = js.j.SubmitFrom(from, p.records, p.done)
	}
	if err != nil {
		// The fleet's admission window has already counted these events. It must learn that
		// they have failed, or they would take up room in it for ever.
		js.s.settle(sub.charge)
		js.s.releaseHeld()
		p.err = err
		p.report()
		return Finished
	}
	if sub.Pipelined && !waits {
		// Enqueue does not start a commit. RequestCommit starts one after the loop has read
		// the other input that is ready.
		js.RequestCommit(sub.Worker)
	}
	return Queued
}

// RequestCommit flushes the journal once the loop has finished its current round of socket
// reads. That way a burst of events forms one batch even if it takes several reads.
func (js journalStore) RequestCommit(w *Worker) {
	if w.flushDue {
		return
	}
	w.flushDue = true
	w.Loop().PostOrLater(func() {
		w.flushDue = false
		js.j.Flush()
	})
}

// Delete appends a deletion marker to the history, even for a session that is no longer in
// memory. Every relay drops the session when it reads the marker.
func (js journalStore) Delete(f *hub.Fleet, session string, done func(string, error)) error {
	marker := []history.Record{{Kind: history.KindDelete, Fleet: f.Name, Session: session}}
	return js.j.SubmitFrom(history.Origin{Fleet: f}, marker, func(err error) { done(erasure(js.j.State(), time.Now()), err) })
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
