package limit

import "time"

// ticket is a sender that has been refused. Times count from origin.
type ticket struct {
	group, source uint32        // hashes, for eviction
	waiting       bool          // its latest message was refused
	reserved      bool          // due is a turn
	rates         float64       // see attempt
	since         time.Duration // when it began to wait
	due           time.Duration // when it has waited as it was told
	expires       time.Duration
	turn          time.Duration // the cost that its latest turn covers
	credit        time.Duration // what is left of that
}

// evictionRank says how suitable t is for eviction in favour of newcomer: higher is
// more suitable, and 0 means that t must stay. The ranks make a noisy sender evict its
// own tickets first.
func (t *ticket) evictionRank(newcomer *ticket, at time.Duration) int {
	switch {
	case at > t.expires:
		return 5
	case t.group != newcomer.group:
		return 1
	case t.reserved:
		return 0
	case t.source == newcomer.source:
		return 4
	case at > t.due+socketPause: // it has probably given up
		return 3
	}
	return 2
}

// advance moves the ticket on after a refusal. It returns as waitLocked does.
func (t *ticket) advance(a *attempt, wait time.Duration) time.Duration {
	if !t.waiting {
		t.waiting = true
		t.since = a.at
		if !t.reserved {
			t.due = a.at + wait
			if a.kind == request {
				t.due = max(t.due, a.at+minRetry)
			}
			return wait
		}
	}
	if a.at < t.due {
		if t.reserved {
			return t.due - a.at
		}
		return max(wait, t.due-a.at)
	}
	// A request that has grown needs a new turn, or small bookings would admit large batches.
	if !t.reserved || t.credit < a.cost {
		if early := t.reserve(a); early > 0 {
			return max(wait, early)
		}
		if a.at < t.due {
			return t.due - a.at
		}
	}
	t.credit -= a.cost
	t.waiting = false
	return 0
}

// reserve takes a turn in each bucket, or returns how much too long the queue is.
//
// The longer a sender has waited, the longer a queue it may join. Senders that reserve turns
// and then give up can therefore fill the queue only as far as their patience goes, and one
// that keeps waiting gets past them.
func (t *ticket) reserve(a *attempt) (early time.Duration) {
	k := a.kind
	t.reserved = false
	for i := range a.limits {
		early = max(early, a.charges[i].queue(k)-maxQueue-(a.at-t.since))
	}
	if early > 0 {
		t.due = a.at + early
		return early
	}
	if k == socket {
		// Its turns double, so that a backlog gets its share and a single event reserves no more
		// than it needs.
		t.turn = max(a.cost, min(2*t.turn, maxSocketTurn))
	} else {
		t.turn = a.cost
	}
	times := float64(t.turn) / float64(max(a.cost, 1))
	t.due = a.at
	for i := range a.limits {
		t.due = max(t.due, a.at+a.charges[i].reserve(k, times))
	}
	t.reserved = true
	t.credit = t.turn
	return 0
}
