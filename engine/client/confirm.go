package client

import (
	"fmt"
	"slices"
	"time"
)

// noteError keeps an event's refusal for the next pong, and returns other errors.
func (l *link) noteError(frame value) (problems []error) {
	code := frame.text("code")
	if frame.text("cause") == "" && code != "bad-json" && code != "invalid-event" {
		kind := KindRefused
		if code == "unauthorized" {
			kind = KindUnauthorized
		}
		return []error{failure(kind, code, "the relay says %s", explain(frame))}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.refused) < maxWaitingProblems+len(l.questions) { // one for each event under way
		l.refused = append(l.refused, frame)
	}
	return nil
}

// confirm settles the batch that a pong confirms. An error ends the connection.
func (l *link) confirm(pong value) (problems []error, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.wakeLink()
	refused := l.refused
	l.refused = nil
	now := time.Now()
	l.slowdown.noteLimit(pong.text("slowed"), now)
	ping := integerOf(pong.get("t"))
	if len(l.window.Unconfirmed) == 0 || l.window.Unconfirmed[0].Ping != ping {
		return nil, nil // of a batch that goBackLocked has given up
	}
	f, _ := l.window.Confirm(ping, now)
	l.connections.succeeded()
	next := 0 // refusals come in the order of their events
	for _, frame := range refused {
		id := frame.text("cause")
		p := pending{id: id, typ: "event", index: l.settled}
		if i := slices.IndexFunc(l.events[next:f.Events], func(p pending) bool { return p.id == id && !p.isRelease() }); i >= 0 {
			if passes(frame) {
				l.goBackLocked(next+i, frame)
				return problems, nil
			}
			p = l.events[next+i]
			next += i + 1
		} else if q := l.questions[id]; q != nil && q.isConfirmed() { // it was sent again
			if passes(frame) {
				return problems, fmt.Errorf("the relay says %s", explain(frame))
			}
			p.question = q
			p.index = l.endLocked() // no flush waits for it
		} else if f.Events == 0 {
			continue // of an event that will be sent again
		}
		problems = append(problems, l.refuseLocked(p, frame.text("code"), explain(frame)))
	}
	l.written -= f.Events
	l.settleLocked(f.Events)
	if len(l.events) == 0 {
		l.patience.Reset()
	}
	l.watchLocked()
	if f.Events > 0 {
		l.outage = nil
		l.resends.succeeded()
		l.restarts = 0
		l.isWithinEvent = false
		problems = l.appendSlowedLocked(problems, now)
	}
	return problems, nil
}

// goBackLocked settles the events before one that was refused for now, and sends
// the others again. It first sends a ping with an empty batch, whose pong absorbs
// the relay's replies to the old copies.
func (l *link) goBackLocked(taken int, frame value) {
	l.settleLocked(taken)
	l.outage = fmt.Errorf("the relay says %s", explain(frame))
	l.window.TakeUnconfirmed()
	l.written = 0
	l.suspects = nil
	l.hasUrgent = true
	l.first = append(l.first, l.pingLocked(nil))
	l.pausedUntil = time.Now().Add(l.resends.next())
	l.carefulUntil = time.Now().Add(caution)
}

// maxOversizeCloses is how often an event must cause a close with 1009 to be given up.
const maxOversizeCloses = 3

// oversize finds the event for which a proxy closes with 1009. Its positions count
// the entries ever queued.
type oversize struct {
	end      int64 // entries before this go one at a time
	suspect  int64 // the index of the last entry that was alone in flight at such a close
	closes   int   // how often it was
	isRecent bool  // the last connection ended so, and an open question may be the cause
}

// appendSuspectLocked resends the next confirmed question once nothing else is in flight.
// It reports whether the queue has to wait.
func (l *link) appendSuspectLocked(texts [][]byte) (_ [][]byte, isResending bool) {
	for len(l.suspects) > 0 && len(l.window.Unconfirmed) == 0 {
		q := l.suspects[0]
		l.suspects = l.suspects[1:]
		if q.isConfirmed() && l.questions[q.id] != nil {
			texts = append(texts, q.text, l.pingLocked(q))
		}
	}
	return texts, len(l.suspects) > 0 || l.suspectLocked() != nil
}

// suspectLocked returns the question that is alone in flight, or nil.
func (l *link) suspectLocked() *question {
	if len(l.window.Unconfirmed) == 0 {
		return nil
	}
	return l.window.Unconfirmed[0].Data
}

// noteTooLargeLocked counts a close with 1009, and returns the refusal of an event that
// it gives up. Such a close names no event, so only one that was alone can be blamed.
func (l *link) noteTooLargeLocked() (refusal error) {
	o := &l.oversize
	o.isRecent = true
	if q := l.suspectLocked(); q != nil {
		return l.blameQuestionLocked(q)
	}
	o.end = max(o.end, l.settled+int64(l.written))
	if l.written != 1 || len(l.window.Unconfirmed) != 1 || l.window.Unconfirmed[0].Events != 1 {
		return nil
	}
	if index := l.events[0].index; o.suspect != index {
		o.suspect, o.closes = index, 0
	}
	o.closes++
	if o.closes < maxOversizeCloses {
		return nil
	}
	refusal = l.refuseTooLargeLocked(l.events[0])
	l.settleLocked(1)
	return refusal
}

// blameQuestionLocked counts such a close against a resent question. The relay may still
// list one that is given up, so that is dismissed.
func (l *link) blameQuestionLocked(q *question) (refusal error) {
	q.oversizeCloses++
	if q.oversizeCloses < maxOversizeCloses || l.questions[q.id] == nil {
		return nil
	}
	refusal = l.refuseTooLargeLocked(pending{text: q.text, id: q.id, typ: "attention.requested", index: l.endLocked()})
	q.resolveLocked("dismissed", nil, Answer{}, refusal)
	return refusal
}

func (l *link) refuseTooLargeLocked(p pending) error {
	why := fmt.Sprintf("its %d bytes are too large for the relay or a proxy, which closes with 1009", len(p.text))
	return l.refuseLocked(p, "limit-exceeded", why)
}
