package aepwsserver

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
		if s.ended || s.peer.Owes() {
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
	if s.next < f.h.tail.oldest() {
		f.readFor(s)
		return false
	}
	return f.sendNext(s, f.h.tail.at)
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
// over matches (B60). at looks up an event, and returns nil if it is not
// available.
func (f *feed) collect(s *sub, end, over int64, at func(number int64) *entry) {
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
	n, size := s.next, 0
	for end = min(end, n+f.bounds.step); n < end && len(b.marks) < f.bounds.frames && size < batchBytes; n++ {
		e := at(n)
		if e == nil {
			break
		}
		if !g.selects(e) {
			continue
		}
		switch {
		case over > 0:
			over--
			f.drop(s, 1)
		case !e.expired(now): // B61
			b.add(e, g.key.requested, r.ord, r.reliable)
			size += len(e.text) + frameBytes
		}
		r.ord++
		if g.isReliable(e) {
			r.reliable++
		}
	}
	r.next = n
	b.build(g.key.id, s.dropped)
}

// sendNext sends the next batch of events from at, and reports whether the
// subscription has room for more.
func (f *feed) sendNext(s *sub, at func(number int64) *entry) (more bool) {
	end := f.edge()
	if s.replay != nil {
		end = s.replay.until + 1
	} else if !s.droppable() {
		if f.isGone(s, end, at) {
			f.tooSlow(s)
			return false
		}
	}
	f.collect(s, end, f.excess(s), at)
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
		s.paused = !s.peer.Owes()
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
func (f *feed) isGone(s *sub, end int64, at func(number int64) *entry) bool {
	for n, to := s.next, min(f.h.evicted()+1, end, s.next+f.bounds.step); n < to; n++ {
		e := at(n)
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

// takePage sends as much of a page as the socket accepts. The rest is read
// again later.
func (f *feed) takePage(s *sub, page []*entry) {
	at := func(number int64) *entry {
		if i := number - page[0].number; i >= 0 && i < int64(len(page)) {
			return page[i]
		}
		return nil
	}
	f.own.reset()
	defer f.own.reset()
	for !s.ended && !s.peer.Owes() && at(s.next) != nil {
		endsReplay := s.replay != nil && s.next > s.replay.until
		caughtUp := s.replay == nil && s.next >= f.edge()
		if endsReplay || caughtUp {
			return
		}
		if !f.sendNext(s, at) {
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
	for n := from; n < edge; n++ {
		if e := f.h.tail.at(n); e != nil && g.selects(e) {
			kept++
		}
	}
	f.drop(s, max(g.matched-s.base-kept, 0))
	s.base = g.matched - kept
	s.next = from
	s.exact = false
}
