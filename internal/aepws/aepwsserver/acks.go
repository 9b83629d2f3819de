package aepwsserver

import (
	"bytes"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

// ackState tracks a subscription's unacknowledged deliveries (B58). It is
// allocated on the first one. Owned by the loop.
type ackState struct {
	window *window
	late   bool    // a retry is due once the socket has room
	again  overdue // the redelivery in progress; none if its number is 0
	letter bool    // the event of a dead letter is being read
}

// room returns how many more unacknowledged deliveries the session may have
// (B60).
func (s *sub) room() int {
	b := s.k.inflight()
	return b.plan.unacked - b.used
}

// track adds the sent frames that need an acknowledgement to the window.
func (f *feed) track(s *sub, marks []mark) {
	now := f.now()
	for i := range marks {
		m := &marks[i]
		if m.mode == aepws.BestEffort {
			continue
		}
		if s.acks == nil {
			s.acks = &ackState{window: newWindow(s.k.inflight())}
		}
		w := s.acks.window
		if err := w.sent(m.e.number, m.e.key, now); err != nil {
			continue // unreachable: there was room, and numbers ascend
		}
		if w.count == 1 && (s.timer == nil || !s.timer.Scheduled() || !s.expires.IsZero()) {
			f.arm(s)
		}
	}
}

// acknowledge handles a subscriber's event.acknowledged (B58, B59).
func (f *feed) acknowledge(k subscriber, ack *aepws.AckRequest) {
	number := int64(0)
	if ack.HasCursor && bytes.Equal(ack.CursorID, ack.EventID) {
		number = ack.CursorSequence
	}
	key, freed := keyOf(ack.EventID), false
	for _, s := range k.subs().list {
		if s.acks != nil && s.matchesID(ack.SubscriptionID) {
			freed = s.acks.window.ack(key, number) || freed
		}
	}
	f.freed(k, freed)
}

// matchesID reports whether a subscription id refers to s. Nil refers to all.
func (s *sub) matchesID(id []byte) bool { return id == nil || string(id) == s.group.key.id }

// freed resumes paused subscriptions if slots of the unackedTable were freed.
func (f *feed) freed(k subscriber, freed bool) {
	su := k.subs()
	if !freed || su.behind == 0 {
		return
	}
	for _, s := range su.list {
		s.paused = false
	}
	f.enqueue(k)
}

// reject handles a subscriber's event.rejected, which is final (B58).
func (f *feed) reject(k subscriber, rej *aepws.RejectRequest) {
	if rej.EventID == nil {
		return
	}
	key, freed := keyOf(rej.EventID), false
	for _, s := range k.subs().list {
		if s.acks == nil || !s.matchesID(rej.SubscriptionID) {
			continue
		}
		o, found, made := s.acks.window.reject(key, 0, f.now())
		freed = freed || found
		switch {
		case made:
			why := aepws.Error{Code: aepws.SubscriptionError, Message: "the subscriber has rejected the event"}
			f.deadLetter(s, o, letterCause{why, bytes.Clone(rej.Error)})
		case found:
			f.h.counts.lettersSkipped.Add(1)
		}
	}
	f.freed(k, freed)
}

// stepRetry redelivers or dead-letters the next overdue event, and reports
// whether there may be more.
func (f *feed) stepRetry(s *sub) (more bool) {
	o := s.acks
	if o.again.number == 0 {
		count, lettersSkipped := o.window.count, o.window.lettersSkipped
		f.due = o.window.due(f.now(), f.due[:0])
		f.h.counts.lettersSkipped.Add(int64(o.window.lettersSkipped - lettersSkipped))
		f.freed(s.k, o.window.count < count)
		if len(f.due) == 0 {
			o.late = false
			f.arm(s)
			return false
		}
		if f.due[0].dead {
			why := aepws.Error{Code: aepws.SubscriptionError, Message: "the event was not acknowledged", Reason: aepws.ReasonMaxAttempts}
			f.deadLetter(s, f.due[0], letterCause{why: why})
			return true
		}
		o.again = f.due[0]
	}
	number := o.again.number
	if number <= f.h.evicted() {
		f.tooSlow(s)
		return false
	}
	if e := f.h.tail.at(number); e != nil {
		f.redeliver(s, e)
		return true
	}
	if !s.reading {
		f.readAgain(s, number)
	}
	return false
}

// readAgain reads an event from the log for redelivery.
func (f *feed) readAgain(s *sub, number int64) {
	f.readPage(s, number-1, 1, func(page []*entry, err error) error {
		if err == nil && !s.peer.HasUnsent() && s.acks.again.number == number {
			f.redeliver(s, page[0])
		}
		return err
	})
}

// redeliver resends an event unless it was acknowledged meanwhile. The socket
// must be drained.
func (f *feed) redeliver(s *sub, e *entry) {
	o, id := s.acks, s.group.key.id
	attempt := o.again.attempt
	o.again = overdue{}
	if o.window.find(e.key, e.number) == 0 {
		return
	}
	if e.expired(f.w.Loop().Now()) { // B61
		f.freed(s.k, o.window.ack(e.key, e.number))
		return
	}
	f.sendText(s.k, s.k.author().AppendRedelivered(f.text[:0], f.head(s.k), e.id, attempt, id))
	d := aepws.Delivery{
		Mode: aepws.Effective(e.mode, s.group.key.requested), Sequence: e.number, ID: e.id,
		SubscriptionID: id, Attempt: attempt,
	}
	switch {
	case e.isLarge():
		e.largeFrame(&d).send(s.peer, nil)
	case e.isMedium():
		s.peer.Send(f.mediumFrame(e, &d))
	default:
		s.peer.Send(e.newFrame(&d))
	}
	f.h.counts.redelivered.Add(1)
	f.h.counts.delivered.Add(1)
}

// letterCause is the reason for a dead letter. client is the subscriber's error
// as sent, if any.
type letterCause struct {
	why    aepws.Error
	client []byte
}

// deadLetter creates the dead letter for a rejected or unacknowledged event. It
// only counts the letter if the event cannot be read, or if the subscription is
// already reading for another letter or may cause none.
func (f *feed) deadLetter(s *sub, o overdue, why letterCause) {
	if s.group.key.scope.noLetters {
		f.h.counts.lettersSkipped.Add(1)
		return
	}
	if e := f.h.tail.at(o.number); e != nil {
		f.writeLetter(s, e, o, why)
		return
	}
	if s.acks.letter {
		f.h.counts.lettersSkipped.Add(1)
		return
	}
	s.acks.letter = true
	f.read(read{
		wanted: func() bool { return true },
		work: func() func() {
			page, err := f.h.page(o.number-1, 1)
			return func() {
				s.acks.letter = false
				if err != nil {
					f.h.counts.lettersSkipped.Add(1)
					return
				}
				f.writeLetter(s, page[0], o, why)
			}
		},
	})
}

// writeLetter encodes and stores a dead letter.
func (f *feed) writeLetter(s *sub, e *entry, o overdue, why letterCause) {
	if e.erased.Load() {
		return
	}
	author, tenant := s.k.author(), s.k.tenant()
	d := aepws.DeadLetter{
		EventID: e.id, SubscriptionID: s.group.key.id, Target: e.attributes.Target,
		Attempts: o.attempt, LastAttemptAt: f.h.began.Add(o.sentAt),
		LastError: why.why, ClientError: why.client,
		Original: aepws.AppendOriginal(nil, e.text, e.mode),
	}
	text := author.AppendDeadLettered(nil, aepws.Head{Now: f.w.Loop().Now(), TenantID: tenant}, &d)
	f.h.storeLetter(e, aepwsstore.DeadLetter{
		Fleet: e.fleet, Tenant: tenant, ID: letterID(text), Original: e.id, OriginalSeq: e.number,
		Subscription: d.SubscriptionID, Text: text,
	})
}

// letterID extracts the id from an event written by an aepws.Author.
func letterID(text []byte) string {
	_, rest, _ := bytes.Cut(text, []byte(`"id":"`))
	id, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(id)
}

// maxLetterBacklog is the most queued bytes with which a socket is still sent
// dead letters. They are not in the log, so they must be queued or dropped.
const maxLetterBacklog = 256 << 10

// deliverLetter sends a dead letter to the subscribers of its fleet and tenant
// (B58).
func (f *feed) deliverLetter(fleet, tenant string, frame []byte) {
	for _, s := range f.letterSubs[tenant] {
		if !s.group.key.scope.sees(fleet) {
			continue
		}
		if s.replay != nil || s.peer.QueuedBytes() > maxLetterBacklog {
			f.h.counts.lettersUndelivered.Add(1)
			continue
		}
		s.peer.Send(frame)
	}
}
