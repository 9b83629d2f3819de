package history

import "slices"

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

	senders, sessions := map[any]bool{}, map[string]bool{}
	inSessions := func(r Record) bool { return sessions[r.Session] }
	rest = make([]*waiter, 0, len(waiters))
	for _, w := range slices.Backward(waiters[:end]) {
		if !w.Awaited && !senders[w.Sender] && !slices.ContainsFunc(w.records, inSessions) {
			rest = append(rest, w)
			continue
		}
		ahead = append(ahead, w)
		if w.Sender != nil {
			senders[w.Sender] = true
		}
		for i := range w.records {
			sessions[w.records[i].Session] = true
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
	if marker := slices.IndexFunc(queue, (*waiter).deletes); marker >= 0 {
		queue = queue[:marker]
	}
	if len(queue) < 2 || !slices.ContainsFunc(queue[1:], func(w *waiter) bool { return w.Awaited }) {
		return 1
	}
	queue = queue[1:]
	parts := groupByFleet(queue)
	for i, part := range parts {
		ahead, _ := splitOffQuestions(part.waiters)
		parts[i] = fleetPart{waiters: ahead}
		for _, w := range ahead {
			parts[i].size.add(w)
		}
	}
	slices.SortStableFunc(parts, bySize)

	var promoted []*waiter
	var size commitSize
	isPromoted := map[*waiter]bool{}
	half := commitSize{limit.records / 2, limit.bytes / 2}
	for _, part := range parts {
		for _, w := range part.waiters {
			larger := size
			larger.add(w)
			if !larger.fits(half) {
				break
			}
			size = larger
			promoted = append(promoted, w)
			isPromoted[w] = true
		}
	}
	rest := slices.DeleteFunc(slices.Clone(queue), func(w *waiter) bool { return isPromoted[w] })
	copy(queue[copy(queue, promoted):], rest)
	return 1 + len(promoted)
}
