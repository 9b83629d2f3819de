package keeper

import (
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

// publish stores the events that the log may lack of a record, and then some acknowledgements.
// It blocks. After an error, the question's timer tries again.
func (k *Keeper) publish(f *hub.Fleet, r *Record, acks ...event) error {
	return k.publishAll(f, []*Record{r}, acks...)
}

// publishAll is publish for several records, which share their commits. Only a single one may have acks.
func (k *Keeper) publishAll(f *hub.Fleet, records []*Record, acks ...event) error {
	slices.SortFunc(records, func(a, b *Record) int { return strings.Compare(a.ID, b.ID) }) // the order of the locks
	var purged []string
	var events []store.OwnEvent
	next := map[*question]progress{}
	for _, r := range records {
		q := k.find(r.ID)
		if q == nil || q.nonce != r.Nonce { // the log has all that follows from the record
			events = r.appendOwn(events, acks)
			continue
		}
		if _, isRepeated := next[q]; isRepeated {
			continue
		}
		q.publishing.Lock()
		defer q.publishing.Unlock()
		k.mu.Lock()
		done := q.done
		isOutdated := q.isDeleted && !r.Deleted
		k.mu.Unlock()
		next[q] = done
		if isOutdated { // its events would bring the texts back
			continue
		}
		purges := r.Purge && !done.isPurged
		if purges {
			purged = append(purged, r.OwnSession())
		}
		missing := r.eventsAfter(max(r.Sent, done.sent), func(id string) bool { return !purges && isBuffered(f, r.OwnSession(), id) })
		k.logLostAllows(r, missing)
		events = r.appendOwn(events, append(missing, acks...))
		next[q] = progress{sent: max(done.sent, r.stage()), isPurged: done.isPurged || r.Purge}
	}
	if err := k.store.DeleteOwn(f, purged); err != nil {
		return err
	}
	if err := k.store.AppendOwn(f, events); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for q, done := range next {
		if q.done != done {
			q.done = done
			k.scheduleLocked(q, time.Now().Add(noteAfter))
		}
	}
	return nil
}

// logLostAllows goes by the events, so that it also covers what "sluice history void" has changed.
func (k *Keeper) logLostAllows(r *Record, events []event) {
	for _, e := range events {
		if e.loser != "" {
			k.hub.Log.Info("an Allow no longer counts", "cause", lossCauses[e.Reason], "fleet", r.Fleet, "session", r.Session, "key", r.Key, "by", e.loser)
		}
	}
}

var lossCauses = map[string]string{
	aep.ReasonSetAside: "it is set aside, because a call's from lacks its approver",
	aep.ReasonRevoked:  "it is set aside, because its approver's token is revoked",
	Void:               "it is void, because it may have been taken since a backup",
}

func (r *Record) appendOwn(own []store.OwnEvent, events []event) []store.OwnEvent {
	for _, e := range events {
		own = append(own, store.OwnEvent{Session: r.OwnSession(), Text: r.textIn(r.OwnSession(), e)})
	}
	return own
}

// eventsAfter returns the events after a stage, except the stages whose last one isStored, as by
// another node, or by this one before a restart.
func (r *Record) eventsAfter(sent stage, isStored func(id string) bool) (events []event) {
	if r.Deleted {
		sent = max(sent, stageAnswered)
	}
	for s := sent + 1; s <= r.stage(); s++ {
		if some := r.eventsOf(s); len(some) > 0 && !isStored(eventID(r.Nonce, some[len(some)-1].Seq)) {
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
