package fanout

// spareItems bounds the free list of a memberList.
const spareItems = 1024

// memberList maps some members to a value, and keeps them in the order in which they were
// added. A round is one iteration over the list. It can be spread over many turns of the loop
// without copying the list, even while members are added and removed. The zero value is empty.
// Owned by the loop.
type memberList[V any] struct {
	items       map[*Member]*memberItem[V]
	first, last *memberItem[V]
	round       *memberItem[V] // the next to visit, from last to first
	spare       []*memberItem[V]
}

type memberItem[V any] struct {
	m          *Member
	prev, next *memberItem[V]
	value      V
}

func (l *memberList[V]) len() int { return len(l.items) }

// get returns the value of m, or the zero value.
func (l *memberList[V]) get(m *Member) (v V) {
	if it := l.items[m]; it != nil {
		return it.value
	}
	return v
}

// put sets the value of m. A new member waits for the next round.
func (l *memberList[V]) put(m *Member, v V) {
	if it := l.items[m]; it != nil {
		it.value = v
		return
	}
	it := popSpare(&l.spare)
	if it == nil {
		it = new(memberItem[V])
	}
	*it = memberItem[V]{m: m, prev: l.last, value: v}
	if l.last != nil {
		l.last.next = it
	} else {
		l.first = it
	}
	if l.items == nil {
		l.items = map[*Member]*memberItem[V]{}
	}
	l.last, l.items[m] = it, it
}

// remove does nothing unless m is listed.
func (l *memberList[V]) remove(m *Member) {
	it := l.items[m]
	if it == nil {
		return
	}
	delete(l.items, m)
	if l.round == it {
		l.round = it.prev
	}
	if it.prev != nil {
		it.prev.next = it.next
	} else {
		l.first = it.next
	}
	if it.next != nil {
		it.next.prev = it.prev
	} else {
		l.last = it.prev
	}
	*it = memberItem[V]{}
	if len(l.spare) < spareItems {
		l.spare = append(l.spare, it)
	}
}

// beginRound begins a round, unless the last one is still running.
func (l *memberList[V]) beginRound() {
	if l.round == nil {
		l.round = l.last
	}
}

// nextInRound returns the next member of the round, nil at its end.
func (l *memberList[V]) nextInRound() (m *Member) {
	if it := l.round; it != nil {
		m, l.round = it.m, it.prev
	}
	return m
}

// oldest calls f for up to limit members, those listed longest, and returns how
// many that were. f must not change the list.
func (l *memberList[V]) oldest(limit int, f func(*Member)) (n int) {
	for it := l.first; it != nil && n < limit; it = it.next {
		f(it.m)
		n++
	}
	return n
}
