package client

import (
	"cmp"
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
	if len(l.refused) < maxFlights*maxBatch+len(l.questions) { // one for each event under way
		l.refused = append(l.refused, frame)
	}
	return nil
}

// confirm settles the flight that a pong ends. An error ends the connection.
func (l *link) confirm(ping int64) (problems []error, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.wakeLink()
	refused := l.refused
	l.refused = nil
	if len(l.flights) == 0 || l.flights[0].ping != ping {
		return nil, nil // of a flight that goBackLocked has given up
	}
	f := l.flights[0]
	l.flights = l.flights[1:]
	l.connections.succeeded()
	next := 0 // refusals come in the order of their events
	for _, frame := range refused {
		id := frame.text("cause")
		p := pending{id: id, typ: "event"}
		if i := slices.IndexFunc(l.events[next:f.count], func(p pending) bool { return p.id == id }); i >= 0 {
			if passes(frame) {
				l.goBackLocked(next+i, frame)
				return problems, nil
			}
			p = l.events[next+i]
			next += i + 1
		} else if q := l.questionLocked(id); q != nil && q.isConfirmed() { // it was sent again
			if passes(frame) {
				return problems, fmt.Errorf("the relay says %s", explain(frame))
			}
			p.question = q
		} else if f.count == 0 {
			continue // of an event that will be sent again
		}
		refusal := failure(KindRefused, frame.text("code"), "the relay refuses %.100s %.100q: %s", p.typ, p.id, explain(frame))
		l.refusal = cmp.Or(l.refusal, refusal)
		l.refusals++
		problems = append(problems, refusal)
		if p.question != nil {
			p.question.endLocked(Answer{}, refusal)
		}
	}
	l.written -= f.count
	l.settleLocked(f.count)
	if f.count > 0 {
		l.outage = nil
		l.resends.succeeded()
	}
	if time.Since(f.sent) > quickPong {
		l.batch = max(l.batch/2, 1)
	} else if f.count >= l.batch {
		l.batch = min(2*l.batch, maxBatch)
	}
	return problems, nil
}

// goBackLocked settles the events before one that was refused for now, and sends
// the others again. An empty flight first absorbs the replies to their old copies.
func (l *link) goBackLocked(taken int, frame value) {
	l.settleLocked(taken)
	l.outage = fmt.Errorf("the relay says %s", explain(frame))
	l.progress = progress{batch: 1, first: l.first}
	l.first = append(l.first, l.pingLocked())
	l.pausedUntil = time.Now().Add(l.resends.next())
	l.carefulUntil = time.Now().Add(caution)
}
