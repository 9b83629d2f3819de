package keeper

import (
	"context"
	"time"
)

const (
	// noteAfter lets a quick answer or take carry the note of the earlier events.
	noteAfter = time.Second
	// takeOverAfter is how long the node that has changed a record has for its events and the note.
	takeOverAfter = 3 * time.Second

	sweepEvery = 5 * time.Second
	// maxShowPause is reached while the summaries stay too full to keep a card.
	maxShowPause = 10 * time.Minute
	// maxShownAgain bounds the cards of one sweep, because each may evict another.
	maxShownAgain = 100

	// maxWorkers bounds the goroutines of the upkeep. Their writes share commits.
	maxWorkers = 64
)

// nextReview returns when a record next needs attention.
func nextReview(r *Record) time.Time {
	if soon := time.Now().Add(takeOverAfter); r.owesEvents() && (!r.isLive() || soon.Before(r.Expires)) {
		return soon
	}
	return r.Expires
}

// scheduleLocked sets a question's timer, unless that fires sooner.
func (k *Keeper) scheduleLocked(q *question, at time.Time) {
	switch {
	case k.live[q.id] != q, !q.due.IsZero() && !at.Before(q.due):
		return
	case q.timer != nil:
		q.timer.Reset(time.Until(at))
	default:
		q.timer = time.AfterFunc(time.Until(at), func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			q.due = time.Time{}
			k.enqueueLocked(q)
		})
	}
	q.due = at
}

func (k *Keeper) enqueueLocked(q *question) {
	if q.isQueued {
		return
	}
	q.isQueued = true
	k.queue = append(k.queue, q)
	if k.workers < maxWorkers {
		k.workers++
		go k.work()
	}
}

// work attends to questions until the queue is empty.
func (k *Keeper) work() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for len(k.queue) > 0 {
		q := k.queue[0]
		k.queue[0] = nil
		k.queue = k.queue[1:]
		q.isQueued = false
		if k.live[q.id] != q {
			continue
		}
		unpublished := q.unpublished
		q.unpublished = nil
		k.mu.Unlock()
		var err error
		if unpublished != nil {
			err = k.publish(q.fleet, unpublished)
		} else {
			err = k.review(q)
		}
		k.mu.Lock()
		if err != nil {
			k.warn("cannot bring a kept question up to date; retrying", err)
		}
		if err != nil || unpublished != nil {
			k.scheduleLocked(q, time.Now().Add(takeOverAfter))
		}
	}
	k.workers--
}

// review reads a question's record, and does what is due.
func (k *Keeper) review(q *question) error {
	ctx, cancel := k.context()
	defer cancel()
	k.mu.Lock()
	revision := q.revision
	k.mu.Unlock()
	r, _, err := k.change(ctx, q.fleet, q.id, func(r *Record, _ time.Time) (bool, error) { return k.addProgress(r), nil })
	if err != nil {
		return err
	}
	k.mu.Lock()
	lacksCard := q.lacksCard
	q.lacksCard = false
	mayTakeOver := !time.Now().Before(q.takeOverAt)
	switch {
	case k.live[q.id] != q:
	case r.State != "":
		// The pause keeps a review that has changed nothing from repeating at once.
		k.scheduleLocked(q, time.Now().Add(max(time.Until(nextReview(r)), minPause)))
	case q.revision == revision: // the store has removed it
		k.dropLocked(q)
	}
	k.mu.Unlock()
	switch {
	case r.State == "":
		return nil
	case r.owesEvents() && mayTakeOver:
		return k.publish(q.fleet, r)
	case lacksCard && r.isLive():
		return k.store.AppendOwn(q.fleet, r.appendOwn(nil, r.eventsAfter(0, func(string) bool { return false })))
	}
	return nil
}

// sweep finds the live questions that this node has evicted from its list of sessions.
// It runs only while the index has a question.
func (k *Keeper) sweep() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.live) == 0 {
		k.sweeper = nil
		return
	}
	defer k.sweeper.Reset(sweepEvery)
	now := time.Now()
	shown := 0
	for q := range k.walkLocked {
		mayShow := isLive(q.state) && q.recent == nil && shown < maxShownAgain && now.Sub(q.shownAgain) >= q.showPause
		if mayShow && !k.store.Restoring() && !q.fleet.Summaries.IsUnended(sessionOf(q.id)) {
			q.noteLostCard(now)
			shown++
			k.enqueueLocked(q)
		}
	}
}

// noteLostCard has the next review publish the card again. The crowd that has evicted it may do so
// once more, and then leave, so the first pauses are short.
func (q *question) noteLostCard(now time.Time) {
	if now.Sub(q.shownAgain) > 2*maxShowPause {
		q.showPause = 0
	}
	q.showPause = min(max(2*q.showPause, sweepEvery), maxShowPause)
	q.shownAgain = now
	q.lacksCard = true
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
