package syncserver

import (
	"fmt"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// MaxWaiting is how many devices may wait at once (S52).
const MaxWaiting = 20_000

// waiter is a long poll for events (S52). It implements serve.Body to learn of
// a disconnect. Keep it small: there may be tens of thousands.
type waiter struct {
	// Immutable after construction.
	s     *Surface
	x     *serve.Exchange
	w     *worker
	auth  syncstore.Auth
	after int64
	limit int32

	// Owned by the loop.
	hasSlot bool // counted in waits.sleeping
	late    bool // timed out
	over    bool // answered or disconnected
	timer   loop.Timer

	// Guarded by waits.mu.
	entered    bool // in the list of its owner
	asleep     bool // a notice has to queue it
	woken      bool // a notice arrived since it was registered
	prev, next *waiter
}

// wait implements GET /v1/events/wait.
func (s *Surface) wait(rq *request) {
	q, patience, ok := s.pullQuery(rq)
	if !ok {
		return
	}
	wt := &waiter{s: s, x: rq.x, w: s.worker(rq.x), auth: q.Auth, after: q.After, limit: int32(q.Limit)}
	wt.timer.Fire = wt.EndWait
	if wt.late = patience <= 0; !wt.late {
		wt.w.Loop().Schedule(&wt.timer, rq.x.Now().Add(patience))
	}
	rq.x.Keep()
	rq.x.ReadBody(wt)
}

// Data implements serve.Body by ignoring the body.
func (wt *waiter) Data(*serve.Exchange, []byte) {}

// End implements serve.Body.
func (wt *waiter) End(*serve.Exchange) { wt.s.queueRead(wt) }

// Done implements serve.Body.
func (wt *waiter) Done() {
	wt.over = true
	wt.w.Loop().Cancel(&wt.timer)
	wt.s.waits.leave(wt)
	wt.unseat()
}

func (wt *waiter) unseat() {
	if wt.hasSlot {
		wt.hasSlot = false
		wt.s.waits.unseat()
	}
}

// readPage reads a page in a job, and sleeps if it is empty. It reports whether
// the job was queued; if so, done runs on the loop afterwards. Otherwise wt has
// been answered.
func (wt *waiter) readPage(done func()) bool {
	s := wt.s
	s.waits.enter(wt)
	q := syncstore.Pull{Auth: wt.auth, After: wt.after, Limit: int(wt.limit)}
	l := wt.w.Loop()
	err := wt.x.Go(func() func(*serve.Exchange) {
		defer l.PostOrLater(done) // even if the client has gone
		p := s.page(q)
		return func(x *serve.Exchange) {
			if p.err == nil && p.events == 0 {
				wt.onEmptyPage()
				return
			}
			s.answerPage(x, p)
		}
	})
	if err != nil {
		s.waits.leave(wt)
		s.refuse(wt.x, syncwire.Busy, wt.w.JobsReason(err))
	}
	return err == nil
}

func (wt *waiter) onEmptyPage() {
	switch {
	case wt.late || wt.s.waits.isStopped():
		wt.answerNothing()
	case !wt.hasSlot && !wt.s.waits.takeSlot():
		wt.s.refuse(wt.x, syncwire.TooManyWaiting,
			fmt.Sprintf("more than %d devices are waiting (fixed limit); poll instead", wt.s.waits.limit))
	default:
		wt.hasSlot = true
		if !wt.s.waits.sleep(wt) {
			wt.s.queueRead(wt)
		}
	}
}

// EndWait implements serve.LongPoll and is also the timeout. It answers 204,
// unless a read is pending.
func (wt *waiter) EndWait() {
	wt.late = true
	if wt.s.waits.cancelSleep(wt) {
		wt.answerNothing()
	}
}

func (wt *waiter) answerNothing() {
	wt.x.Respond(&http1.Response{Status: 204, Fields: emptyFields, KeepAlive: true})
}
