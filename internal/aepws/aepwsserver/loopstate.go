package aepwsserver

import (
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
)

const (
	// answersPerCheck is how many append results are handled between clock checks.
	answersPerCheck = 32
	// busyRetry is the retry interval for appends that found the log's queue full.
	busyRetry = 20 * time.Millisecond
	// failureLog is how often a loop logs that events are not stored.
	failureLog = time.Second
)

// delivery is a socket's view of its loop's feed.
type delivery interface {
	// subscribe answers with subscription.created or .rejected.
	subscribe(k subscriber, req *aepws.FilterRequest, why cause)
	// cancel answers with subscription.cancelled or event.rejected.
	cancel(k subscriber, id string, why cause)
	acknowledge(k subscriber, ack *aepws.AckRequest)
	reject(k subscriber, rej *aepws.RejectRequest)
	// closed ends all subscriptions without notifying the client (B41, B45).
	closed(k subscriber)
	// drained is called when the socket's output is empty.
	drained(k subscriber)
}

// loopState is shared by the sockets of one loop. It implements loop.Drainer.
// Owned by the loop, except for answers.
type loopState struct {
	// Immutable after construction.
	s    *Surface
	w    *serve.Worker
	feed delivery

	// Owned by the loop.
	scanner     aepws.Scanner
	envelope    aepws.Envelope // the current message
	message     []byte         // its text, borrowed
	inMessage   bool           // envelope is valid, and replies cite it as their cause
	ids         *aepws.IDs
	author      *aepws.Author
	actions     []action // scratch for step
	buf         []byte   // scratch for an event's text
	finalFrames []byte   // collected for OnFault to return

	answered []*publication // answered[answerAt:] are still to be settled
	answerAt int
	touched  []*socket // have answers to be sent
	waking   []*socket // may resume their input
	busy     []*publication
	retry    loop.Timer

	failedAt time.Time // when a failed append was last logged

	answers answers // any goroutine
}

func newLoopState(s *Surface, w *serve.Worker) *loopState {
	l := &loopState{s: s, w: w, ids: aepws.NewIDs()}
	l.author = aepws.NewAuthor(s.parts.Name, l.ids)
	l.scanner.Types = s.types
	l.retry.Fire = l.offerBusy
	l.feed = s.hub.addFeed(w)
	w.Loop().AddDrainer(l)
	return l
}

// now returns the time on the sessions' clock.
func (l *loopState) now() time.Duration { return l.w.Loop().Now().Sub(l.s.began) }

// Drain implements loop.Drainer: it sends append results to publishers and
// releases held input.
func (l *loopState) Drain(deadline time.Time) (more bool) {
	if l.answerAt == len(l.answered) {
		clear(l.answered)
		l.answered, l.answerAt = l.answers.take(l.answered[:0]), 0
	}
	for n := 1; l.answerAt < len(l.answered); n++ {
		if n%answersPerCheck == 0 && !l.w.Loop().Now().Before(deadline) {
			break
		}
		p := l.answered[l.answerAt]
		l.answerAt++
		l.settle(p)
	}
	for _, k := range l.touched {
		l.w.Loop().Contain(k.sendAnswers)
	}
	clear(l.touched)
	l.touched = l.touched[:0]
	more = l.wake(deadline)
	return more || l.answerAt < len(l.answered)
}

// wake releases held input until deadline, and reports whether sockets remain.
// Input is released only here, because that must not happen while a message is
// being handled.
func (l *loopState) wake(deadline time.Time) (more bool) {
	for i := 0; i < len(l.waking); i++ {
		if i > 0 && !l.w.Loop().Now().Before(deadline) {
			l.waking = append(l.waking[:0], l.waking[i:]...)
			return true
		}
		k := l.waking[i]
		k.waking = false
		if k.holding && !k.overfull() {
			k.holding = false
			l.w.Loop().Contain(k.conn.Release)
		}
	}
	clear(l.waking)
	l.waking = l.waking[:0]
	return false
}
