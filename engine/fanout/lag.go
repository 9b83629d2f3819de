package fanout

import (
	"cmp"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

// enqueue queues the records of a batch for a lagging member. The limits apply
// when QueuedBytes exceeds them before a record is added, so an idle consumer
// always accepts one item of any size (R420, R422).
func (m *Member) enqueue(b *Batch) {
	m.setLagging(true)
	if m.lag == nil {
		m.lag = m.set.slow.newLag()
	}
	lim := &m.set.limits
	m.set.slow.watch(m)
	if m.mirror >= mirrorFollows {
		if b = m.queueable(b); len(b.recs) == 0 {
			return
		}
	}
	after := m.QueuedBytes() + int64(b.size)
	keeps := after > min(lim.SoftBytes, lim.HardBytes) && m.cursorSub() != nil
	sheds := after > lim.SoftBytes && !keeps && m.set.slow.stalled(m)
	if after <= lim.HardBytes && !sheds && len(m.lag.dropped) == 0 {
		b.recsHeld = true
		m.lag.queue.push(b.recs, int64(b.size), b.keep())
		return
	}
	for i := range b.recs {
		r := &b.recs[i]
		switch q := m.QueuedBytes(); {
		case q > lim.HardBytes && lim.StallAfter == 0 && !keeps:
			m.set.disconnectUndoing(m, DisconnectHardLimit, b.recs[i:])
			return
		case q > lim.HardBytes && !r.trailer && (i == 0 || r.entry != b.recs[i-1].entry):
			m.switchToLog(b.recs[i:]) // a cursor cannot stand between two copies of an entry
			return
		case q > lim.SoftBytes && sheds && r.entry.Droppable:
			m.shedRecord(r)
		default:
			b.recsHeld = true
			m.push(b.recs[i : i+1])
		}
	}
}

// push queues one record. If earlier entries were shed, its prev is wrong for
// this member, so a corrected copy is queued.
func (m *Member) push(one []Record) {
	r := &one[0]
	if at, ok := m.lag.dropped[r.key()]; ok {
		delete(m.lag.dropped, r.key())
		if r.prev.pos == at.last {
			fixed := *r
			fixed.prev = at.prev
			one = []Record{fixed}
		}
	}
	m.lag.queue.push(one, int64(r.size), nil)
}

func (m *Member) shedRecord(r *Record) {
	l := m.lag
	m.countShed(1)
	if !m.subs[r.sub].Track || !r.entry.Sequenced {
		return
	}
	k := r.key()
	at, ok := l.dropped[k]
	if !ok && len(l.dropped) >= maxPositions {
		return
	}
	if !ok || at.last != r.prev.pos {
		at.prev = r.prev
	}
	at.last = r.entry.Pos()
	if l.dropped == nil {
		l.dropped = make(map[groupPosKey]shedAt)
	}
	l.dropped[k] = at
}

func (m *Member) countShed(n int64) {
	m.lag.shed += n
	m.set.stats.Shed += n
}

// Writable resumes writing when the socket has room again: first the output,
// then the queue in batches, then whatever the member's state allows. Loop
// only.
func (m *Member) Writable() {
	for n := 0; m.out.Flush() && !m.out.dead; n++ {
		if m.records() == 0 {
			m.upToDate()
			return
		}
		if n == writesAtOnce {
			m.out.tr.WantWritable()
			return
		}
		m.giveMirrorTurn()
		m.sendLagBatch()
	}
}

// sendLagBatch moves the head of the queue to the output. Only members with
// nothing shed share batches, because shedding changes the records.
func (m *Member) sendLagBatch() {
	if o, ok := m.owner.(EarlyShedOwner); ok && o.WantsShedEarly() {
		m.reportShed()
	}
	var b *Batch
	if l := m.lag; m.group != nil && l.shed == 0 && len(l.dropped) == 0 {
		b = m.group.lagBatch(&l.queue, m.set.limits.LagBytes)
	} else {
		b = l.queue.build(m.joined(), m.coding(), m.set.limits.LagBytes)
	}
	m.set.stats.countWrite(b)
	m.out.writeBatch(b)
}

// reportShed tells the peer of the events shed since the last report.
func (m *Member) reportShed() {
	if n := m.lag.shed - m.lag.reported; n > 0 {
		m.lag.reported = m.lag.shed
		m.out.Send(m.owner.AppendShed(nil, n))
	}
}

// upToDate is called when the output and the queue are empty.
func (m *Member) upToDate() {
	if l := m.lag; l != nil {
		m.reportShed()
		l.shed, l.reported = 0, 0
	}
	switch m.state {
	case stateEnded:
		m.sendReplies(never)
	case stateLive:
		if m.lag != nil && len(m.lag.dropped) > 0 {
			m.rebase()
		}
		if m.out.unsent == nil {
			m.setLagging(false)
		}
	}
	m.dropLag()
	m.set.memory.meterReplies(m)
	if m.mirror >= mirrorAhead && m.state == stateLive {
		m.restoreMirror()
	}
	m.proceed()
}

// dropLag recycles the queue if it is empty.
func (m *Member) dropLag() {
	if l := m.lag; l != nil && l.queue.count == 0 && l.shed == 0 && len(l.dropped) == 0 {
		m.lag = nil
		m.set.slow.freeLag(l)
	}
}

func (sl *slowConsumers) newLag() *lag {
	if l := popSpare(&sl.lags); l != nil {
		return l
	}
	return new(lag)
}

// freeLag recycles an empty, unreferenced queue. The queue of an ended member
// is left to the garbage collector.
func (sl *slowConsumers) freeLag(l *lag) {
	*l = lag{} // a map does not shrink
	if len(sl.lags) < spareLags {
		sl.lags = append(sl.lags, l)
	}
}

// rebase copies the group's positions into the member, as if it had just
// joined. The prev of later records is then valid for it again, although it
// missed the shed events.
func (m *Member) rebase() {
	if m.group.track {
		m.foldPositions(nil)
	}
	m.start = m.set.matcher.servedUpTo(m)
}

// Position is where one subscription stands in one session.
type Position struct {
	Sub     *Sub
	Session string
	stream.Sequence
}

// Delivered returns the last entry written to the transport for each tracked
// subscription and session: the 1,024 most recent at most, oldest first (R430).
// It also works after StopLive and inside Owner.Cut.
func (m *Member) Delivered() []Position {
	all := make(positions[memberPosKey], len(m.base))
	for k, p := range m.base {
		if m.current(k.sub) {
			all[k] = p
		}
	}
	// Roll each session back to its position before its first unsent record.
	seen := make(map[memberPosKey]bool)
	first := func(r *Record) { m.undo(r, all, seen) }
	m.out.eachUnsent(first)
	if m.lag != nil {
		m.lag.queue.each(first)
	}
	if m.filling != nil {
		for i := range m.filling.recs {
			first(&m.filling.recs[i])
		}
	}

	if len(all) > maxPositions {
		all.prune()
	}
	type placed struct {
		Position
		pos stream.Pos
	}
	list := make([]placed, 0, len(all))
	for k, p := range all {
		if p.pos != 0 {
			list = append(list, placed{Position{k.sub, k.session, p.seq}, p.pos})
		}
	}
	slices.SortFunc(list, func(a, b placed) int {
		return cmp.Or(cmp.Compare(a.pos, b.pos), cmp.Compare(a.Sub.ID, b.Sub.ID))
	})
	out := make([]Position, 0, min(len(list), maxPositions))
	for _, p := range list[max(0, len(list)-maxPositions):] {
		out = append(out, p.Position)
	}
	return out
}

// undo rolls r's position in all back to before r, unless an earlier record of
// the same session was seen.
func (m *Member) undo(r *Record, all positions[memberPosKey], seen map[memberPosKey]bool) {
	if r.entry == nil || !r.entry.Sequenced {
		return
	}
	k := m.ownKey(r)
	if seen[k] || !k.sub.Track || !m.current(k.sub) {
		return
	}
	seen[k] = true
	if p := m.ownPrev(r); p.pos != 0 {
		all[k] = p
	} else {
		delete(all, k)
	}
}

func (m *Member) ownKey(r *Record) memberPosKey {
	if r.own != nil {
		return memberPosKey{r.entry.Session, r.own}
	}
	return memberPosKey{r.entry.Session, m.joined()[r.sub]}
}

// joined returns the subscriptions with which the member joined its last group.
// That group's records index into this list.
func (m *Member) joined() []*Sub {
	if m.former != nil {
		return m.former.subs
	}
	return m.subs
}

// ownPrev returns the position that this member received before r, ignoring
// what the group received before the member joined.
func (m *Member) ownPrev(r *Record) position {
	switch {
	case r.own != nil || r.prev.pos >= m.start:
		return r.prev
	case m.group != nil:
		return m.base[m.ownKey(r)]
	}
	return m.former.before[m.ownKey(r)]
}

// foldPositions copies the group's positions into the member. It takes back
// rest, the records of a batch that the member has refused, and those that it has
// not been offered yet.
func (m *Member) foldPositions(rest []Record) {
	sealed, open := m.unserved()
	undo := slices.Concat(rest, sealed, open)
	var dropped map[groupPosKey]shedAt
	if m.lag != nil {
		dropped, m.lag.dropped = m.lag.dropped, nil
	}
	all := make(positions[memberPosKey], len(m.base)+len(m.group.last))
	for k, p := range m.base {
		all[k] = p
	}
	for k, p := range m.group.last {
		if at, ok := dropped[k]; ok && at.last == p.pos {
			p = at.prev
		}
		if p.pos >= m.start {
			all[memberPosKey{k.session, m.subs[k.sub]}] = p
		}
	}
	seen := make(map[memberPosKey]bool)
	for i := range undo {
		r := &undo[i]
		if at, ok := dropped[r.key()]; ok && at.last == r.prev.pos {
			fixed := *r
			fixed.prev = at.prev
			r = &fixed
		}
		m.undo(r, all, seen)
	}
	if len(all) > maxPositions {
		all.prune()
	}
	m.base = all
}
