package keeper

import (
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// publish stores the events that the log may lack of a record, and then some acknowledgements.
// It blocks. After an error, the question's timer tries again.
func (k *Keeper) publish(f *hub.Fleet, r *Record, acks ...event) error {
	q := k.find(r.ID)
	if q == nil || q.nonce != r.Nonce { // the log has all that follows from the record
		return k.store.AppendOwn(f, r.OwnSession(), r.textsOf(acks...))
	}
	q.publishing.Lock()
	defer q.publishing.Unlock()
	k.mu.Lock()
	done := q.done
	isOutdated := q.isDeleted && !r.Deleted
	k.mu.Unlock()
	if isOutdated { // its events would bring the texts back
		return nil
	}
	if r.Purge && !done.isPurged {
		if err := k.store.DeleteOwn(f, r.OwnSession()); err != nil {
			return err
		}
		done.isPurged = true
	}
	events := append(missingEvents(f, r, max(r.Sent, done.sent)), acks...)
	if err := k.store.AppendOwn(f, r.OwnSession(), r.textsOf(events...)); err != nil {
		return err
	}
	done.sent = max(done.sent, r.stage())
	k.mu.Lock()
	defer k.mu.Unlock()
	if q.done != done {
		q.done = done
		k.scheduleLocked(q, time.Now().Add(noteAfter))
	}
	return nil
}

// missingEvents returns the events after a stage, except those that another node, or this one
// before a restart, is seen to have stored.
func missingEvents(f *hub.Fleet, r *Record, sent stage) (events []event) {
	if r.Deleted {
		sent = max(sent, stageAnswered)
	}
	for s := sent + 1; s <= r.stage(); s++ {
		if some := r.eventsOf(s); len(some) > 0 && !isBuffered(f, r.OwnSession(), r.eventID(some[len(some)-1].Seq)) {
			events = append(events, some...)
		}
	}
	return events
}

func isBuffered(f *hub.Fleet, session, id string) bool {
	const searched = 64 // more than a question has events, but for its rejections
	found, _ := f.Buffers.Contains(session, searched, func(held stream.Event) bool {
		ev, _ := entry.Unwrap(held)
		return ev.ID() == id
	})
	return found
}

// publishSoon is publish in the background.
func (k *Keeper) publishSoon(r *Record) {
	k.mu.Lock()
	defer k.mu.Unlock()
	q := k.live[r.ID]
	if q == nil || !r.owesEvents() {
		return
	}
	if q.unpublished == nil || q.unpublished.revision < r.revision {
		q.unpublished = r
	}
	k.enqueueLocked(q)
}

// addProgress notes in a record what this node has published of it, and reports whether that is news.
func (k *Keeper) addProgress(r *Record) (changed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	q := k.live[r.ID]
	if q == nil || q.nonce != r.Nonce {
		return false
	}
	changed = q.done.sent > r.Sent || (r.Purge && q.done.isPurged)
	r.Sent = max(r.Sent, min(q.done.sent, r.stage()))
	r.Purge = r.Purge && !q.done.isPurged
	return changed
}
