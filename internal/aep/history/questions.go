package history

import (
	"cmp"
	"slices"
)

// maxQuestionsAhead is how many of one fleet's questions may pass other events for one commit.
const maxQuestionsAhead = 16

// Origin says where a submission comes from, so that a question can overtake the events of
// other senders. The zero value describes routine events, which need to stay in order only
// within their sessions.
type Origin struct {
	// Sender is the connection, if its earlier submissions may still be waiting. It must be comparable.
	Sender any
	// Awaited says that a record is a question, a command or its acknowledgement.
	Awaited bool
	// Fleet is the fleet that admitted the records, or nil. Its name may pass to another.
	Fleet Erasable
}

// Erasable is a fleet, from its creation to its erasure.
type Erasable interface {
	// Erased must report true once the sink has applied the fleet's erasure. It does not block.
	Erased() bool
}

// splitOffQuestions divides one fleet's submissions into those that should go first and the
// rest. ahead has the first few questions, and all that must stay before them: the earlier
// submissions of the same sender or session, and so on for those. Both lists keep their order.
// Nothing overtakes a deletion or an erasure.
func splitOffQuestions(waiters []*waiter) (ahead, rest []*waiter) {
	end, questions := 0, 0
	for i, w := range waiters {
		if w.deletes() || questions == maxQuestionsAhead {
			break
		}
		if w.Awaited {
			questions++
			end = i + 1
		}
	}
	if questions == 0 {
		return nil, waiters
	}

	var first goingFirst
	rest = make([]*waiter, 0, len(waiters))
	for i, w := range slices.Backward(waiters[:end]) {
		if first.takes(waiters, i) {
			ahead = append(ahead, w)
		} else {
			rest = append(rest, w)
		}
	}
	slices.Reverse(ahead)
	slices.Reverse(rest)
	return ahead, append(rest, waiters[end:]...)
}

// promoteQuestions reorders a queue that does not fit into one commit, so that the next commit
// has each fleet's first questions. They may fill half of the commit, beginning with the fleets
// that need the least room. The oldest submission stays first, so that even a very large one is
// not starved. It returns how many submissions are now at the front: the oldest, and those that
// were moved.
func promoteQuestions(queue []*waiter, limit commitSize) (front int) {
	if queue[0].deletes() {
		return 1
	}
	queue = queue[1:]
	askers, end := findAskers(queue)
	slices.SortFunc(askers, func(a, b *asker) int {
		return cmp.Or(cmp.Compare(a.bytes, b.bytes), cmp.Compare(a.oldest, b.oldest))
	})

	var promoted []*waiter
	var size commitSize
	half := commitSize{limit.records / 2, limit.bytes / 2}
	for _, a := range askers {
		for _, i := range slices.Backward(a.places) {
			larger := size
			larger.add(queue[i])
			if !larger.fits(half) {
				break
			}
			size = larger
			promoted = append(promoted, queue[i])
			queue[i] = nil
		}
	}
	// The others close the holes towards the back, which leaves the front to those promoted.
	for _, w := range slices.Backward(queue[:end]) {
		if w != nil {
			end--
			queue[end] = w
		}
	}
	return 1 + copy(queue, promoted)
}

// asker is a fleet that has questions in the queue. Places are indexes of the queue.
type asker struct {
	goingFirst
	questions int // how many may go first
	end       int // the place after the last of them
	oldest    int // the place of the fleet's first submission
	bytes     int // of all that go first
}

// findAskers returns the fleets that have questions before the first marker, and the highest of
// their ends. It runs under the journal's lock for every commit of a busy relay, so it passes the
// queue only twice and copies none of it.
func findAskers(queue []*waiter) (askers []*asker, end int) {
	byFleet := map[string]*asker{}
	for i, w := range queue {
		if w.deletes() {
			break
		}
		if !w.Awaited {
			continue
		}
		a := byFleet[w.fleet]
		if a == nil {
			a = new(asker)
			byFleet[w.fleet] = a
			askers = append(askers, a)
		}
		if a.questions < maxQuestionsAhead {
			a.questions++
			end = i + 1
			a.end = end
		}
	}
	var a *asker
	for i, w := range slices.Backward(queue[:end]) {
		// A socket's events come in runs, which saves most lookups.
		if i == end-1 || w.fleet != queue[i+1].fleet {
			a = byFleet[w.fleet]
		}
		if a == nil || i >= a.end {
			continue
		}
		a.oldest = i
		if a.takes(queue, i) {
			a.bytes += w.bytes
		}
	}
	return askers, end
}

// goingFirst collects those of one fleet's submissions that go first.
type goingFirst struct {
	places []int // in the queue, the last first
	sender any   // of the one that was taken last

	// The senders and sessions of places[:indexed]. Filling the maps costs more than all the rest,
	// so it is put off until another sender's submission needs them.
	indexed  int
	senders  map[any]bool
	sessions map[string]bool
}

// takes reports whether queue[i] goes first too. It must get the places from the last to the first.
func (g *goingFirst) takes(queue []*waiter, i int) bool {
	w := queue[i]
	sameSender := w.Sender != nil && w.Sender == g.sender
	if !w.Awaited && !sameSender && !g.mustFollow(queue, w) {
		return false
	}
	g.places = append(g.places, i)
	g.sender = w.Sender
	return true
}

// mustFollow reports whether a submission that goes first has the sender or a session of an earlier one.
func (g *goingFirst) mustFollow(queue []*waiter, earlier *waiter) bool {
	if g.senders == nil {
		g.senders = map[any]bool{}
		g.sessions = map[string]bool{}
	}
	for _, place := range g.places[g.indexed:] {
		w := queue[place]
		if w.Sender != nil {
			g.senders[w.Sender] = true
		}
		for i := range w.records {
			g.sessions[w.records[i].Session] = true
		}
	}
	g.indexed = len(g.places)
	inSessions := func(r Record) bool { return g.sessions[r.Session] }
	return g.senders[earlier.Sender] || slices.ContainsFunc(earlier.records, inSessions)
}
