package aepwsserver

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/engine/loop"
)

// request holds a subscription.requested while its cursor is resolved.
type request struct {
	scope   scope
	filter  *aepws.Filter
	raw     []byte
	why     cause
	mode    aepws.Mode
	expires time.Time

	hasCursor bool
	cursor    string // as given
	id        string // the cursor's event id
	number    int64
}

// maxQueuedBytes limits the filters of a connection's queued requests. A single
// request may exceed it.
const maxQueuedBytes = 256 << 10

// subscribe replies with subscription.created or subscription.rejected. Replies
// keep the order of the connection's requests, except that a request over a
// limit is refused at once. req is borrowed until return; its filter is
// transferred.
func (f *feed) subscribe(k subscriber, req *aepws.FilterRequest, why cause) {
	su := k.subs()
	if su.closed {
		return
	}
	r := &request{
		scope: k.scope(), filter: req.Filter, raw: req.Raw, why: why, mode: req.Mode, expires: req.ExpiresAt,
		hasCursor: req.HasCursor, cursor: req.Cursor, id: req.CursorID, number: req.CursorSequence,
	}
	if len(su.list)+len(su.queued) >= f.h.cfg.maxSubscriptions {
		message := fmt.Sprintf("the session would have more than %d subscriptions (fixed limit)", f.h.cfg.maxSubscriptions)
		f.refuse(k, r, aepws.Error{Code: aepws.SubscriptionRejected, Message: message})
		return
	}
	switch {
	case len(su.queued) > 0 && su.queuedBytes+len(r.raw) > maxQueuedBytes:
		message := fmt.Sprintf("more than %d bytes of subscription requests are waiting (fixed limit)", maxQueuedBytes)
		f.refuse(k, r, aepws.Error{Code: aepws.SubscriptionRejected, Message: message})
		return
	case len(su.queued) == 0 && f.answer(k, r):
		return
	}
	su.queuedBytes += len(r.raw)
	r.raw = bytes.Clone(r.raw)
	r.why = cause{id: bytes.Clone(why.id), correlation: bytes.Clone(why.correlation)}
	su.queued = append(su.queued, r)
	if len(su.queued) == 1 {
		f.resolve(k, r)
	}
}

// answer completes a request unless its cursor needs a log read.
func (f *feed) answer(k subscriber, r *request) (done bool) {
	if !r.hasCursor {
		f.create(k, r, nil)
		return true
	}
	if r.number >= f.h.tail.next() {
		return false // another relay may just have given this number
	}
	st, known := f.h.startOf(r.scope, r.id, r.number)
	if known {
		f.create(k, r, &st)
	}
	return known
}

// resolve looks up the cursor of the first queued request in the log.
func (f *feed) resolve(k subscriber, r *request) {
	f.read(read{
		wanted: func() bool { return !k.subs().closed },
		work: func() func() {
			st, err := f.h.readStart(r.scope, r.id, r.number)
			return func() { f.resolved(k, r, &st, err) }
		},
	})
}

// resolved completes the first queued request and continues with the others.
func (f *feed) resolved(k subscriber, r *request, st *start, err error) {
	su := k.subs()
	if su.closed {
		return
	}
	if err != nil {
		f.h.counts.failed.Add(1)
		f.refuse(k, r, aepws.Error{Code: aepws.InternalError, Message: "the log could not be read"})
	} else {
		f.create(k, r, st)
	}
	for {
		su.queuedBytes -= len(su.queued[0].raw)
		su.queued = slices.Delete(su.queued, 0, 1)
		if len(su.queued) == 0 {
			return
		}
		if next := su.queued[0]; !f.answer(k, next) {
			f.resolve(k, next)
			return
		}
	}
}

func (f *feed) refuse(k subscriber, r *request, x aepws.Error) {
	f.h.counts.rejected.Add(1)
	f.sendText(k, k.author().AppendSubscriptionRejected(f.text[:0], f.replyHead(k, r.why), r.raw, x))
}

// create starts and confirms a subscription (B50). It receives the events
// published from now on, after a replay if it has a cursor (B52).
func (f *feed) create(k subscriber, r *request, st *start) {
	su := k.subs()
	su.made++
	id := "sub_" + strconv.Itoa(su.made)
	h := f.replyHead(k, r.why)
	var told *aepws.Replay
	if st != nil {
		told = &st.replay
	}
	f.sendText(k, k.author().AppendCreated(f.text[:0], h, id, r.raw, r.expires, told))
	next := f.h.tail.next()
	s := &sub{k: k, peer: k.peer(), expires: r.expires, next: next}
	su.list = append(su.list, s)
	f.h.counts.subscriptions.Add(1)
	f.h.counts.created.Add(1)
	f.attach(s, groupKey{scope: r.scope, filter: r.filter.Canonical(), requested: r.mode, id: id}, r.filter)
	f.arm(s)
	if st == nil {
		f.join(s)
		return
	}
	s.base, s.reliable = s.group.countTo(f, next)
	s.replay = &replay{cursor: r.cursor, until: next - 1}
	s.next = st.from
	s.lastID = r.id
	s.lastNumber = r.number
	if st.replay.Gap {
		s.lastID, s.lastNumber = "", 0
	}
	f.lag(s)
	if st.block != nil {
		f.takeBlock(s, st.block)
	}
	f.enqueue(k)
}

// attach adds a subscription to its group, and to f.letterSubs if its filter
// names dead letters.
func (f *feed) attach(s *sub, key groupKey, filter *aepws.Filter) {
	g := f.groups[key]
	if len(f.groups) == 0 && f.pass.to == 0 {
		f.next = max(f.next, s.next)
	}
	if g == nil {
		g = &group{key: key, filter: filter}
		f.groups[key] = g
		g.item = f.index.Add(g, key.scope.candidates(filter))
	}
	g.subs++
	s.group = g
	letter := s.k.author().DeadLetterAttributes(filter.Tenant())
	if s.wantsLetters = filter.MatchDeadLetter(&letter); s.wantsLetters {
		f.letterSubs[filter.Tenant()] = append(f.letterSubs[filter.Tenant()], s)
	}
}

// cancel ends a subscription and confirms it (B53).
func (f *feed) cancel(k subscriber, id string, why cause) {
	for _, s := range k.subs().list {
		if s.group.key.id == id {
			f.end(s)
			f.sendText(k, k.author().AppendCancelled(f.text[:0], f.replyHead(k, why), id))
			return
		}
	}
	x := aepws.Error{Code: aepws.SubscriptionError, Message: "the session has no such subscription"}
	f.sendText(k, k.author().AppendRejected(f.text[:0], f.replyHead(k, why), why.id, x, nil))
}

// expire ends a subscription with subscription.expired. x is the reason, or nil
// if it reached its expiry time (B54).
func (f *feed) expire(s *sub, x *aepws.Error) {
	f.end(s)
	f.sendText(s.k, s.k.author().AppendExpired(f.text[:0], f.head(s.k), s.group.key.id, x))
}

// tooSlow ends a subscription whose next event has left the log (B60).
func (f *feed) tooSlow(s *sub) {
	f.h.counts.tooSlow.Add(1)
	s.peer.NoteRefusal("aepws subscription too slow", "")
	f.abort(s, aepws.Error{Code: aepws.SubscriptionError, Message: "the next event is no longer in the log" + f.h.cfg.retention, Reason: aepws.ReasonTooSlow})
}

// fail ends a subscription after a failed log read.
func (f *feed) fail(s *sub) {
	f.h.counts.failed.Add(1)
	f.abort(s, aepws.Error{Code: aepws.InternalError, Message: "the log could not be read"})
}

// abort ends a subscription with an error that includes its last cursor.
func (f *feed) abort(s *sub, x aepws.Error) {
	if s.live {
		s.sentByGroup()
	}
	if s.lastID != "" {
		x.LastCursor = cursorOf(s.lastID, s.lastNumber)
	}
	f.expire(s, &x)
}

// end removes a subscription without notifying the client.
func (f *feed) end(s *sub) {
	if s.ended {
		return
	}
	s.ended = true
	if s.live {
		f.removeMember(s)
	} else {
		f.removeBehind(s)
	}
	su := s.k.subs()
	su.list = slices.DeleteFunc(su.list, func(other *sub) bool { return other == s })
	f.detach(s)
	if s.acks != nil {
		s.acks.window.end()
		f.freed(s.k, true) // the others may go on
	}
	if s.timer != nil {
		f.w.Loop().Cancel(s.timer)
	}
	f.h.counts.subscriptions.Add(-1)
}

func (f *feed) detach(s *sub) {
	g := s.group
	g.subs--
	if g.subs == 0 {
		f.index.Remove(g.item)
		delete(f.groups, g.key)
	}
	if !s.wantsLetters {
		return
	}
	tenant := g.filter.Tenant()
	list := f.letterSubs[tenant]
	last := len(list) - 1
	list[slices.Index(list, s)] = list[last]
	list[last] = nil
	f.letterSubs[tenant] = list[:last]
	if last == 0 {
		delete(f.letterSubs, tenant)
	}
}

// arm sets the timer to the subscription's expiry or its next retry, whichever
// is first. A timer that fires early is harmless: onTimer arms it again.
func (f *feed) arm(s *sub) {
	at, ok := s.expires, !s.expires.IsZero()
	if s.acks != nil && !s.acks.late {
		if due, some := s.acks.window.next(); some {
			if when := f.h.began.Add(due); !ok || when.Before(at) {
				at, ok = when, true
			}
		}
	}
	if !ok {
		return
	}
	if s.timer == nil {
		s.timer = &loop.Timer{Fire: func() { f.onTimer(s) }}
	}
	f.w.Loop().Schedule(s.timer, at)
}

func (f *feed) onTimer(s *sub) {
	now := f.w.Loop().Now()
	if !s.expires.IsZero() && !now.Before(s.expires) {
		f.expire(s, nil)
		return
	}
	if o := s.acks; o != nil {
		switch due, some := o.window.next(); {
		case !some:
			s.k.inflight().trim()
		case due <= f.now():
			o.late = true
			f.enqueue(s.k)
		}
	}
	f.arm(s)
}
