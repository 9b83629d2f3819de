package aepserver

import (
	"encoding/json"
	"errors"
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// maxUnstoredBytes is how far one socket may be ahead of the history: about two
// batches, so that it cannot fill the journal's budget alone.
const maxUnstoredBytes = 256 << 10

// UseJournal sends all events through j, which must apply them to Sink. Call it
// before serving.
func (s *Surface) UseJournal(j *history.Journal) { s.journal = j }

// results carries the journal's answers to a loop in order, with one post for
// many. The journal's budget bounds it.
type results struct {
	mu    sync.Mutex
	queue []func()

	flushDue bool // owned by the loop
}

// onLoop returns a callback for the journal that runs done on w's loop.
func (w *worker) onLoop(done func(error)) func(error) {
	return func(err error) {
		w.results.mu.Lock()
		w.results.queue = append(w.results.queue, func() { done(err) })
		first := len(w.results.queue) == 1
		w.results.mu.Unlock()
		if first {
			w.Loop().PostOrLater(w.runResults)
		}
	}
}

func (w *worker) runResults() {
	w.results.mu.Lock()
	queue := w.results.queue
	w.results.queue = nil
	w.results.mu.Unlock()
	for _, f := range queue {
		w.Loop().Contain(f)
	}
}

// flushSoon flushes j after the loop's current reads, so that a burst forms one
// batch even if it takes several reads.
func (w *worker) flushSoon(j *history.Journal) {
	if w.results.flushDue {
		return
	}
	w.results.flushDue = true
	w.Loop().PostOrLater(func() {
		w.results.flushDue = false
		j.Flush()
	})
}

func recordsOf(fleet string, events ...*aep.Event) []history.Record {
	records := make([]history.Record, len(events))
	for i, ev := range events {
		records[i] = history.Record{Kind: history.KindEvent, Fleet: fleet, Session: ev.Session(), Text: ev.Text(), Parsed: ev}
		if ev.Class() != aep.ClassOrdinary {
			records[i].Kind = history.KindTransient // R805
		}
	}
	return records
}

// record stores a command's copy. done runs later on w's loop.
func (s *Surface) record(w *worker, fleet string, ev *aep.Event, done func(error)) {
	answer := w.onLoop(func(err error) {
		if err == nil {
			s.ingested.Add(1)
		}
		done(err)
	})
	if err := s.journal.Submit(recordsOf(fleet, ev), answer); err != nil {
		answer(err)
	}
}

// store answers a request once its events are stored and applied (R803, R807).
// Shutdown does not change the answer: consumers get the events when they resume.
func (b *body) store(x *serve.Exchange) {
	count, from, opened := len(b.events), b.sender(), b.s.openSessions(b.fleet, b.events...)
	answer := func(err error) {
		b.fleet.opening.release(opened)
		if err == nil {
			b.s.ingested.Add(int64(count))
			respond(x, 202, nil, nil)
		} else if x.Alive() {
			b.s.logPost(x, b.grant, from, err.Error())
			refuseUnstored(x, err)
		}
	}
	if err := b.s.journal.Submit(recordsOf(b.fleet.name, b.events...), b.w.onLoop(answer)); err != nil {
		answer(err)
	}
}

// refuseUnstored tells the client whether to repeat its request or to split it (R812).
func refuseUnstored(x *serve.Exchange, err error) {
	if !errors.Is(err, history.ErrTooLarge) {
		unavailable(x, err.Error())
		return
	}
	answer, _ := json.Marshal(map[string]string{"error": "payload-too-large", "detail": err.Error()}) // strings cannot fail
	respond(x, 413, jsonCORSFields, answer)
}

// store hands an event to the journal without waiting for the append. It returns
// false if the journal is full and the socket has to offer the event again.
func (k *socket) store(f *fleet, ev *aep.Event) bool {
	size, opened := int32(min(ev.SizeBytes(), maxUnstoredBytes)), k.s.openSessions(f, ev)
	err := k.s.journal.Enqueue(recordsOf(f.name, ev), k.w.onLoop(func(err error) {
		f.opening.release(opened)
		k.unstoredBytes -= size
		k.onStored(ev, err)
	}))
	if err == nil {
		k.unstoredBytes += size
		k.w.flushSoon(k.s.journal)
		return true
	}
	f.opening.release(opened)
	if errors.Is(err, history.ErrFull) && !k.peer.Gone() {
		return false
	}
	k.onStored(ev, err)
	return true
}

// onStored resumes input that waited for the append. After a failure it closes
// the socket, so that no pong can acknowledge the event.
func (k *socket) onStored(ev *aep.Event, err error) {
	switch {
	case err == nil:
		k.s.ingested.Add(1)
		if k.awaitsStore && k.unstoredBytes == 0 {
			k.awaitsStore = false
			k.peer.Release()
		}
	case !k.peer.Gone():
		k.s.logRefusal(k.grant, senderOfEvent(ev), "websocket", k.peer.ClientAddr(), k.peer.Now(), err.Error())
		k.s.cut(k.peer, "websocket", cutOverload)
		k.closeWith(1013, aep.ReasonBackpressure, serve.CloseTimeout, k.stopDelivery(aep.ReasonBackpressure, err.Error()))
	}
}

// waitsForStore postpones msg while earlier events are not stored (R803), and
// reports whether it did.
func (k *socket) waitsForStore(msg []byte) bool {
	if k.awaitsStore = k.unstoredBytes > 0; k.awaitsStore {
		k.peer.Postpone(msg)
	}
	return k.awaitsStore
}

// eventWaits postpones a command behind earlier events, and an event for which
// there is no room (R807). It reports whether it did.
func (k *socket) eventWaits(ev *aep.Event, msg []byte) bool {
	switch {
	case k.s.journal == nil:
		return false
	case ev.Class() == aep.ClassCommand || k.unstoredBytes >= maxUnstoredBytes:
		return k.waitsForStore(msg)
	case k.s.journal.HasRoom(k.fleet.name):
		return false
	}
	k.peer.Postpone(msg)
	k.releaseOnRoom()
	return true
}

func (k *socket) releaseOnRoom() {
	k.s.whenRoom(k.w, func() {
		if k.s.journal.HasRoom(k.fleet.name) {
			k.peer.Release()
		} else if !k.peer.Gone() {
			k.releaseOnRoom()
		}
	})
}

// PostponeAck implements serve.AckHandler (R803). A socket that is shutting down
// ignores events, so it acknowledges nothing more.
func (k *socket) PostponeAck() bool {
	k.awaitsStore = k.unstoredBytes > 0
	return k.awaitsStore || k.ending && k.s.journal != nil
}
