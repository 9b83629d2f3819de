package aepwsserver

import (
	"slices"
	"time"
)

const (
	// passEvents bounds how many events one pass looks at.
	passEvents = 4096
	// A pass checks the clock after trying about triesPerCheck groups, and after
	// writesPerCheck writes.
	triesPerCheck  = 256
	writesPerCheck = 32
)

// pass is the state of delivering the events [feed.next, to).
type pass struct {
	to      int64    // 0 between passes
	groups  []*group // groups with matches
	gi      int      // index of the current group
	built   bool
	writes  int
	batch   batch // for the current group
	first   int64 // number of its first event
	page    []*entry
	reading bool // a page is being read, or could not be
	failed  bool
}

// edge returns the first number that no pass has matched.
func (f *feed) edge() int64 {
	if f.pass.to != 0 {
		return f.pass.to
	}
	return f.next
}

// runPasses delivers new events until deadline, and reports whether work
// remains.
func (f *feed) runPasses(deadline time.Time) (more bool) {
	for {
		if f.pass.to == 0 {
			if len(f.groups) == 0 {
				f.next, f.pass.page = f.h.tail.next(), nil
			}
			if f.next >= f.h.tail.next() || !f.startPass(deadline) {
				return false
			}
		}
		for f.pass.gi < len(f.pass.groups) {
			if !f.serveGroup(f.pass.groups[f.pass.gi], deadline) {
				return true
			}
			f.pass.gi++
		}
		if age, ok := f.h.tail.age(f.next); ok && f.pass.writes > 0 {
			f.w.Set().ObserveDelay(age)
		}
		clear(f.pass.groups)
		f.next, f.pass.to = f.pass.to, 0
		f.pass.groups = f.pass.groups[:0]
		f.pass.gi = 0
		f.pass.writes = 0
		if !f.w.Loop().Now().Before(deadline) {
			return f.next < f.h.tail.next()
		}
	}
}

// startPass matches events from f.next until a batch is full or the deadline
// passes. It returns false if the first event must be read from the log.
func (f *feed) startPass(deadline time.Time) bool {
	to := min(f.h.tail.next(), f.next+passEvents)
	n, tried := f.next, 0
	for full := false; n < to && !full; n++ {
		e := f.passEntry(n)
		if e == nil {
			if n == f.next {
				f.readPass()
				return false
			}
			break // what was matched is served first
		}
		candidates := f.index.Lookup(e)
		full = f.match(e, candidates)
		tried += 1 + len(candidates)
		if tried >= f.bounds.tries {
			tried = 0
			full = full || !f.w.Loop().Now().Before(deadline)
		}
	}
	f.pass.to = n
	return true
}

// passEntry returns event n, or nil if it is not in memory.
func (f *feed) passEntry(n int64) *entry {
	if page := f.pass.page; len(page) > 0 {
		if i := n - page[0].number; i >= 0 && i < int64(len(page)) {
			return page[i]
		}
		f.pass.page = nil
	}
	return f.h.tail.at(n)
}

// match adds an event to the batch of each candidate that selects it, and
// reports whether one of these batches is full.
func (f *feed) match(e *entry, candidates []*group) (full bool) {
	for _, g := range candidates {
		if !g.selects(e) {
			f.index.Missed(g.item, e, func() [][]uint64 { return g.key.scope.candidates(g.filter) })
			continue
		}
		if len(g.members) > 0 {
			if len(g.events) == 0 {
				g.matchedAt, g.reliableAt = g.matched, g.reliable
				f.pass.groups = append(f.pass.groups, g)
			}
			g.events = append(g.events, e)
			g.bytes += e.batchShare()
			full = full || len(g.events) == f.bounds.frames || g.bytes >= batchBytes
		}
		g.matched++
		if g.isReliable(e) {
			g.reliable++
		}
	}
	return full
}

// serveGroup gives the members the group's batch, and reports whether all have it.
func (f *feed) serveGroup(g *group, deadline time.Time) (over bool) {
	p := &f.pass
	if !p.built {
		f.buildPass(g)
	}
	count := 0
	for g.served < len(g.members) && len(p.batch.marks) > 0 {
		p.writes++
		if p.writes%f.bounds.writes == 0 && !f.w.Loop().Now().Before(deadline) {
			f.h.counts.delivered.Add(int64(count))
			return false
		}
		count += f.deliver(g, &g.members[g.served])
	}
	f.h.counts.delivered.Add(int64(count))
	if last := len(p.batch.marks) - 1; last >= 0 {
		e := p.batch.marks[last].e
		g.lastID, g.lastNumber = e.id, e.number
	}
	p.batch.reset()
	p.built = false
	clear(g.events)
	g.events = g.events[:0]
	g.bytes = 0
	g.served = 0
	return true
}

// buildPass makes the frames of a group's events.
func (f *feed) buildPass(g *group) {
	b, now := &f.pass.batch, f.w.Loop().Now()
	reliable := int32(0)
	for ord, e := range g.events {
		if !e.expired(now) { // B61
			b.add(e, g.key.requested, int32(ord), reliable)
		}
		if g.isReliable(e) {
			reliable++
		}
	}
	b.build(f, g.key.id, 0)
	b.receivers = g.receivers
	f.pass.built, g.served = true, 0
	if len(b.marks) > 0 {
		f.pass.first = b.marks[0].e.number
	}
}

// deliver sends the batch to one member, which falls behind unless it accepts
// all of it.
func (f *feed) deliver(g *group, m *member) (delivered int) {
	b := &f.pass.batch
	first, end := 0, 0
	if m.start > f.pass.first {
		for first < len(b.marks) && b.marks[first].e.number < m.start {
			first++
		}
		end = first
	}
	switch {
	case m.alone || first == len(b.marks):
	case b.reliable == 0 && first == 0: // the common case
		end = b.write(f, m.peer, m.mode, 0, len(b.marks))
	default:
		end = b.send(f, m.peer, m.s, first)
	}
	if end == len(b.marks) {
		g.served++
	} else {
		f.fallBehind(g, m.s, first, end)
	}
	return end - first
}

// lost ends the subscriptions waiting for events that were evicted before a
// pass reached them.
func (f *feed) lost(evicted int64) {
	for _, g := range f.groups {
		for i := len(g.members) - 1; i >= 0; i-- {
			s := g.members[i].s
			if s.next = max(f.next, g.members[i].start); s.next > evicted {
				continue
			}
			f.tooSlow(s)
		}
	}
	for _, s := range slices.Clone(f.behind) {
		if !s.ended && s.replay == nil && s.next <= evicted {
			f.tooSlow(s)
		}
	}
	f.next = max(f.next, evicted+1)
}
