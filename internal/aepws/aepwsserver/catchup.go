package aepwsserver

import "github.com/sluice-relay/sluice/engine/postings"

// source is where a subscription that is behind finds events: the tail or a block.
type source interface {
	// at returns an event, or nil if it is not available.
	at(number int64) *entry
	// postings returns a run of numbers that includes from, for a reader on its way to
	// limit. list has offsets from first, and may be nil.
	postings(from, limit int64) (list *postings.List, first, end int64)
}

// stepEvents limits the events examined in one step of a subscription.
const stepEvents = 1024

// step advances a subscription whose socket is drained: first redeliveries,
// then the replay, then the backlog, after which it is live. It reports whether
// more work is ready.
func (f *feed) step(s *sub) (more bool) {
	if !s.ended && s.acks != nil && s.acks.late {
		if f.stepRetry(s) {
			return true
		}
		if s.ended || s.peer.HasUnsent() {
			return false
		}
	}
	switch {
	case s.ended || s.live || s.reading || s.paused:
		return false
	case s.replay != nil && s.next > s.replay.until:
		f.endReplay(s)
		return true
	case s.replay == nil:
		f.skip(s)
		if s.next >= f.edge() {
			f.removeBehind(s)
			f.join(s)
			return false
		}
	}
	if s.next >= f.h.tail.oldest() {
		f.expireLater()
		return f.sendNext(s, f.h.tail)
	}
	if b := f.h.cached(s.next); b != nil {
		return f.sendNext(s, b)
	}
	f.awaitBlock(s)
	return false
}

// endReplay sends event.replayed (B52).
func (f *feed) endReplay(s *sub) {
	r := s.replay
	s.replay, s.exact = nil, false
	f.sendText(s.k, s.k.author().AppendReplayed(f.text[:0], f.head(s.k), s.group.key.id, r.cursor, r.to, r.events))
}

// droppable reports whether the backlog may be trimmed: the subscription is not
// replaying, and its whole backlog is delivered as best_effort (B60). This
// includes a subscription that requested no mode.
func (s *sub) droppable() bool { return s.replay == nil && s.reliable == s.group.reliable }

// excess returns how many events a subscription must skip, which is 0 unless it
// is stalled (B60).
func (f *feed) excess(s *sub) int64 {
	if !s.stalled || !s.droppable() {
		return 0
	}
	return max(s.group.matched-s.base-int64(f.h.cfg.sendQueue), 0)
}

// skip drops the excess in one jump if the first event to keep is in memory.
// Otherwise collect drops the events one by one.
func (f *feed) skip(s *sub) {
	over := f.excess(s)
	if over == 0 {
		return
	}
	if number, ok := s.group.find(f, s.base+over); ok && number > s.next {
		s.next, s.exact = number, true
		s.base += over
		f.drop(s, over)
	}
}

func (f *feed) drop(s *sub, events int64) {
	s.dropped += events
	f.h.counts.dropped.Add(events)
}

// catchUpBatch is a batch for a subscription that is behind. Within a turn it
// is reused for others at the same position in the same group, because sockets
// often fall behind together.
type catchUpBatch struct {
	batch         batch
	g             *group // nil if empty
	from, end     int64  // requested range of numbers
	next          int64  // first number not examined
	ord, reliable int32  // matching events before next
}

func (r *catchUpBatch) reset() {
	r.batch.reset()
	r.g = nil
}

// collect builds f.own from the events in [s.next, end), dropping the first
// over matches (B60).
func (f *feed) collect(s *sub, end, over int64, src source) {
	r, g := &f.own, s.group
	if r.g == g && r.from == s.next && r.end == end && over == 0 && s.dropped == 0 {
		return
	}
	r.reset()
	r.g = g
	r.from = s.next
	r.end = end
	r.ord = 0
	r.reliable = 0
	if over > 0 || s.dropped > 0 {
		r.end = 0 // prevent reuse
	}
	b, now := &r.batch, f.w.Loop().Now()
	size, tested := 0, int64(0)
	f.numbers, r.next = f.candidates(f.numbers[:0], g, src, s.next, min(end, s.next+f.bounds.step))
	for _, n := range f.numbers {
		e := src.at(n)
		if e == nil || len(b.marks) >= f.bounds.frames || size >= batchBytes {
			r.next = n
			break
		}
		tested++
		if !g.selects(e) {
			continue
		}
		switch {
		case over > 0:
			over--
			f.drop(s, 1)
		case !e.expired(now): // B61
			b.add(e, g.key.requested, r.ord, r.reliable)
			size += e.batchShare()
		}
		r.ord++
		if g.isReliable(e) {
			r.reliable++
		}
	}
	f.h.counts.tested.Add(tested)
	b.build(f, g.key.id, s.dropped)
}

// candidates appends to dst the numbers in [from, end) of the events that g may select.
// end is at most limit.
func (f *feed) candidates(dst []int64, g *group, src source, from, limit int64) (numbers []int64, end int64) {
	list, first, end := src.postings(from, limit)
	end = min(end, limit)
	served := false
	if list != nil {
		f.offsets, served = list.Select(f.offsets[:0], g.postingKeys(), int(from-first))
	}
	if !served {
		for n := from; n < end; n++ {
			dst = append(dst, n)
		}
		return dst, end
	}
	for _, offset := range f.offsets {
		if n := first + int64(offset); n < end {
			dst = append(dst, n)
		}
	}
	return dst, end
}

// sendNext sends the next batch of events from src, and reports whether the
// subscription has room for more.
func (f *feed) sendNext(s *sub, src source) (more bool) {
	end := f.edge()
	if s.replay != nil {
		end = s.replay.until + 1
	} else if !s.droppable() {
		if f.isGone(s, end, src) {
			f.tooSlow(s)
			return false
		}
	}
	f.collect(s, end, f.excess(s), src)
	r, b := &f.own, &f.own.batch
	if r.next == s.next {
		return true // the event has just left the tail
	}
	sent := b.send(f, s.peer, s, 0)
	if sent > 0 {
		s.dropped, s.stalled = 0, false
		s.sent(b.marks[sent-1].e)
		f.h.counts.delivered.Add(int64(sent))
	}
	if p := s.replay; p != nil && sent > 0 {
		p.events += int64(sent)
		p.to = cursorOf(s.lastID, s.lastNumber)
		f.h.counts.replayed.Add(int64(sent))
	}
	next := r.next
	ord := r.ord
	reliable := r.reliable
	if s.exact = sent < len(b.marks); s.exact {
		m := &b.marks[sent]
		next = m.e.number
		ord = m.ord
		reliable = m.reliable
		s.paused = !s.peer.HasUnsent()
	}
	s.next = next
	if s.replay == nil {
		s.base += int64(ord)
		s.reliable += int64(reliable)
	}
	return !s.exact
}

// isGone reports whether the next event of a subscription has left the log, though
// it may still be in memory (B60).
func (f *feed) isGone(s *sub, end int64, src source) bool {
	for n, to := s.next, min(f.h.evicted()+1, end, s.next+f.bounds.step); n < to; n++ {
		e := src.at(n)
		if e == nil {
			return false
		}
		if s.group.selects(e) {
			s.next = n
			return true
		}
	}
	return false
}

// takeBlock sends as much of a block as the socket accepts. A subscription keeps no
// block, so a stalled one takes no memory.
func (f *feed) takeBlock(s *sub, b *block) {
	f.own.reset()
	defer f.own.reset()
	for !s.ended && !s.peer.HasUnsent() && b.has(s.next) {
		endsReplay := s.replay != nil && s.next > s.replay.until
		caughtUp := s.replay == nil && s.next >= f.edge()
		if endsReplay || caughtUp {
			return
		}
		if !f.sendNext(s, b) {
			return
		}
	}
}

// jump moves a best_effort subscription whose next event was evicted to the
// oldest event in memory. The skipped events cannot be read, so their count is
// derived from the group's.
func (f *feed) jump(s *sub) {
	g := s.group
	edge := f.edge()
	from := min(max(f.h.tail.oldest(), f.h.evicted()+1), edge)
	if from <= s.next {
		return
	}
	kept := int64(0)
	f.expireLater()
	for next := from; next < edge; {
		f.numbers, next = f.candidates(f.numbers[:0], g, f.h.tail, next, edge)
		for _, n := range f.numbers {
			if e := f.h.tail.at(n); e != nil && g.selects(e) {
				kept++
			}
		}
	}
	f.drop(s, max(g.matched-s.base-kept, 0))
	s.base = g.matched - kept
	s.next = from
	s.exact = false
}
