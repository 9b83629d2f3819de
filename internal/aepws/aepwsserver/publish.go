package aepwsserver

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

// maxBusyBytes limits the events, over all sockets, that wait for room in the
// log's queue. Further ones are rejected as retryable.
const maxBusyBytes = 64 << 20

// publication is an event being appended to the log. The loop owns it, except
// that the log owns result and err until answered is set.
type publication struct {
	// Immutable after construction.
	k           *socket
	event       aepwsstore.Event
	correlation []byte // correlation_id for the reply, or nil
	bytes       int64

	result aepwsstore.Result
	err    error

	queueFull  bool // the last offer found the log's queue full
	overflowed bool // it could not wait for room either

	// Atomic.
	answered atomic.Bool
}

// answers collects a loop's completed publications, so that the log's callbacks
// wake the loop once for many. Safe for concurrent use.
type answers struct {
	mu   sync.Mutex
	list []*publication // guarded by mu
}

// put adds p and reports whether the loop must be woken.
func (a *answers) put(p *publication) (first bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.list = append(a.list, p)
	return len(a.list) == 1
}

// take swaps the list for empty, which must have length 0.
func (a *answers) take(empty []*publication) []*publication {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := a.list
	a.list = empty
	return list
}

// publish appends an admitted event to the log (B46, B55).
func (k *socket) publish(e *aepws.Envelope) {
	if k.s.sealed.Load() {
		k.reject(aepws.Error{Code: aepws.InternalError, Message: "the relay is shutting down"})
		return
	}
	if !k.mayPublish(e) {
		return
	}
	names := make([]byte, 0, len(e.Source)+len(e.ID)+len(e.Type))
	all := string(append(append(append(names, e.Source...), e.ID...), e.Type...))
	id, typ := len(e.Source), len(e.Source)+len(e.ID)
	p := &publication{k: k, event: aepwsstore.Event{
		Fleet: k.scope().fleet, Tenant: k.machine.tenant, Source: all[:id], ID: all[id:typ], Type: all[typ:],
		Text:   aepws.StoredForm(make([]byte, 0, e.StoredBytes()), e),
		Digest: e.Digest(), ExpiresAt: e.ExpiresAt, Mode: uint8(e.Mode),
	}}
	if k.publisher != nil {
		p.event.IsWithdrawn = k.publisher.isWithdrawn
	}
	if len(e.CorrelationID) > 0 {
		p.correlation = append([]byte(nil), e.CorrelationID...)
	}
	p.bytes = int64(len(p.event.Text))
	k.pending++
	k.pendingBytes += p.bytes
	k.s.pending.Add(1)
	k.s.counts.published.Add(1)
	k.l.offer(p)
}

// offer submits a publication to the log. If the queue is full, the socket's
// input is held so that later events cannot overtake it.
func (l *loopState) offer(p *publication) {
	p.answered.Store(false)
	l.s.parts.Events.Append(p.event, func(result aepwsstore.Result, err error) {
		p.result, p.err = result, err
		p.answered.Store(true)
		if l.answers.put(p) {
			l.w.Loop().Wake()
		}
	})
	if p.answered.Load() && errors.Is(p.err, aepwsstore.ErrBusy) {
		p.queueFull = true
		p.k.busy++
	}
}

// settle queues a completed publication for a reply or a retry.
func (l *loopState) settle(p *publication) {
	k := p.k
	if p.queueFull {
		p.queueFull = false
		if l.s.busy.Add(p.bytes) <= l.s.busyLimit() && !l.s.sealed.Load() {
			l.busy = append(l.busy, p)
			l.retryLater()
			return
		}
		l.s.busy.Add(-p.bytes)
		k.busy--
		p.overflowed = true
	}
	k.account(p)
	k.pending--
	k.pendingBytes -= p.bytes
	l.s.pending.Add(-1)
	if k.gone {
		return
	}
	if len(k.answers) == 0 {
		l.touched = append(l.touched, k)
	}
	k.answers = append(k.answers, p)
}

func (l *loopState) retryLater() {
	if !l.retry.Scheduled() {
		l.w.Loop().Schedule(&l.retry, l.w.Loop().Now().Add(busyRetry))
	}
}

// offerBusy retries the waiting publications until the log's queue is full
// again.
func (l *loopState) offerBusy() {
	list := l.busy
	l.busy = nil
	for i, p := range list {
		l.s.busy.Add(-p.bytes)
		p.k.busy--
		l.offer(p)
		if p.queueFull { // at most one per socket, so their order does not matter
			l.busy = append(l.busy, list[i+1:]...)
			if len(l.busy) > 0 { // settle may reject p without scheduling a retry
				l.retryLater()
			}
			return
		}
		p.k.wakeIfRoom()
	}
}

// wakeIfRoom resumes a held socket once it is down to half its limits.
func (k *socket) wakeIfRoom() {
	if !k.gone && k.holding && k.pending <= maxAppends/2 && k.pendingBytes <= maxAppendBytes/2 && !k.overfull() {
		k.wake()
	}
}

// sendAnswers sends a publisher its results, in one write if possible (B55,
// B56).
func (k *socket) sendAnswers() {
	list := k.answers
	k.answers = nil
	if !k.gone {
		k.writeAnswers(list)
	}
	if k.gone {
		return
	}
	if k.leaving && k.pending == 0 {
		k.finishLeaving()
		return
	}
	if k.hasUnsent() {
		k.holdIfOverfull()
	}
	k.wakeIfRoom()
}

func (k *socket) hasUnsent() bool { return k.conn.QueuedBytes() > 0 }

// writeAnswers encodes the replies into one buffer and sends them.
func (k *socket) writeAnswers(list []*publication) {
	var batch []byte
	ends := make([]int, 0, len(list))
	for _, p := range list {
		text := k.answer(p)
		if len(text) == 0 {
			continue
		}
		if batch == nil {
			batch = make([]byte, 0, len(list)*(len(text)+wsframe.HeaderLen(len(text))+8))
		}
		batch = wsframe.AppendText(batch, text)
		k.l.buf = text[:0]
		ends = append(ends, len(batch))
	}
	frames, at := make([][]byte, len(ends)), 0
	for i, end := range ends {
		frames[i], at = batch[at:end:end], end
	}
	accepted := k.conn.SendFrames(batch, frames)
	for _, frame := range frames[accepted:] {
		k.conn.Send(frame)
	}
}

// answer returns the reply to a publication. It is empty for a stored
// best_effort event.
func (k *socket) answer(p *publication) []byte {
	l := k.l
	h := aepws.Head{
		Now: l.w.Loop().Now(), SessionID: k.machine.name(),
		CausationID: []byte(p.event.ID), CorrelationID: p.correlation,
	}
	if p.err == nil {
		if aepws.Mode(p.event.Mode) == aepws.BestEffort {
			return nil
		}
		k.s.counts.acked.Add(1)
		return l.author.AppendAcknowledged(l.buf[:0], h, p.event.ID, p.result.Seq)
	}
	k.s.counts.rejected.Add(1)
	x := aepws.Error{Code: aepws.InternalError, Message: k.s.storeFaultText(p)}
	isFault := !errors.Is(p.err, aepwsstore.ErrStopped) && !errors.Is(p.err, aepwsstore.ErrWithdrawn)
	if errors.Is(p.err, aepwsstore.ErrDuplicateID) {
		k.logReusedID(&p.event)
		x = aepws.Error{Code: aepws.InvalidEnvelope, Message: "a different event already has this id", Reason: aepws.ReasonDuplicateID}
	} else if now := l.w.Loop().Now(); isFault && now.Sub(l.failedAt) >= failureLog {
		l.failedAt = now
		k.s.parts.Log.Error("aepws events are not stored", "error", p.err)
	}
	return l.author.AppendRejected(l.buf[:0], h, h.CausationID, x, nil)
}
