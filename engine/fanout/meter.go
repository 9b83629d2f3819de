package fanout

import (
	"hash/maphash"
	"unsafe"

	"github.com/sluice-relay/sluice/engine/share"
)

const (
	// OrdinaryBytes is what a member may keep for its subscriptions without a charge.
	// The limit on connections bounds that, and such a member needs no bill.
	OrdinaryBytes = 16 << 10
	// ordinaryReplyBytes is the same for output that is not events, which includes a
	// page of a snapshot.
	ordinaryReplyBytes = 128 << 10

	// keyBytes is a key in the index and in the router, with maps that are half full.
	keyBytes = 136
	// subBytes is a Sub, its owner's data, and its place in a group and the index.
	subBytes = 400
)

// Sized is a Selector that knows its memory. Others count only with their canonical text.
type Sized interface {
	// Size returns its bytes, and how many keys the largest set of Candidates has.
	Size() (bytes, keys int)
}

// PayingOwner is an Owner whose member is charged to an account (FANOUT-8). The engine
// refuses no subscription: the owner asks its account before it subscribes. Equal
// selectors are charged once, so the owner should make large ones share their memory.
type PayingOwner interface {
	Owner
	// Account returns the same account each time.
	Account() *share.Account
}

// bill is what a member is charged.
type charge struct {
	account  *share.Account
	own      int64       // for its Subs and replays
	replies  int64       // for output that is not events
	list     *listCharge // nil while its subscriptions are ordinary
	retained Selector
}

// listCharge is the charge for a list of subscriptions, which stands for their group.
// It does not wait for the group, so that members in CatchUp cannot overdraw the account
// by joining.
type listCharge struct {
	key     listKey
	bytes   int64
	members int
}

type listKey struct {
	account *share.Account
	hash    uint64 // of the group's key
}

var listSeed = maphash.MakeSeed()

// SelectorBytes estimates the memory of a selector that has a group of its own.
func SelectorBytes(s Selector) int64 {
	var bytes, keys int
	if sized, ok := s.(Sized); ok {
		bytes, keys = sized.Size()
	}
	return int64(bytes + keys*keyBytes + len(s.Canonical()))
}

// SizeBytes estimates the memory of the plan while it is replayed.
func (p *Plan) SizeBytes() int64 {
	bytes := (len(p.From) + len(p.Extra)) * int(unsafe.Sizeof(resume{}))
	for _, f := range p.From {
		bytes += len(f.Session)
	}
	return int64(bytes)
}

// SizeBytes estimates the memory of the member's subscriptions and replays.
func (m *Member) SizeBytes() int64 {
	own, list := m.measure(m.set.charges[m].waitingSelector(m))
	return own + list
}

// Retain charges the member for a selector that its owner keeps for mirrors, also while
// none has started. It replaces the earlier one; s may be nil.
func (m *Member) Retain(s Selector) {
	if b := m.charge(); b != nil {
		b.retained = s
		m.meter()
	}
}

// waitingSelector returns the retained selector, unless it is one of m.subs. b may be nil.
func (b *charge) waitingSelector(m *Member) Selector {
	if b == nil || m.mirror >= mirrorFollows {
		return nil
	}
	return b.retained
}

// measure returns the bytes that only m has, and those that equal members share.
// waiting may be nil.
func (m *Member) measure(waiting Selector) (own, list int64) {
	if m.state == stateEnded {
		return 0, 0
	}
	for _, s := range m.subs {
		own += int64(subBytes + 2*len(s.ID)) // its owner keeps the ID as it was written
		list += SelectorBytes(s.Selector)
	}
	if waiting != nil {
		list += SelectorBytes(waiting)
	}
	for t := m.tasks; t != nil; t = t.next {
		own += int64(cap(t.from) * int(unsafe.Sizeof(resume{})))
		for i := range t.from {
			own += int64(len(t.from[i].name))
		}
	}
	return own, list
}

// meter updates the charge for the member's subscriptions. Call it when they have grown,
// and when the member comes to rest or ends.
func (m *Member) meter() {
	s := m.set
	b := s.charges[m]
	waiting := b.waitingSelector(m)
	own, listBytes := m.measure(waiting)
	charged := own+listBytes > OrdinaryBytes
	if charged {
		b = m.charge()
	}
	if b == nil {
		return
	}
	var list *listCharge
	if charged {
		list = s.enterList(m.listKey(b.account, waiting), listBytes)
	} else {
		own = 0
	}
	s.leaveList(b.list)
	b.account.Charge(own - b.own)
	b.own, b.list = own, list
	m.meterReplies()
}

func (m *Member) listKey(account *share.Account, waiting Selector) listKey {
	s := m.set
	s.key = appendGroupKey(s.key[:0], m)
	if waiting != nil {
		s.key = append(s.key, waiting.Canonical()...)
	}
	return listKey{account, maphash.Bytes(listSeed, s.key)}
}

func (s *Set) enterList(key listKey, bytes int64) *listCharge {
	l := s.lists[key]
	if l == nil {
		l = &listCharge{key: key, bytes: bytes}
		s.lists[key] = l
		key.account.Charge(bytes)
	}
	l.members++
	return l
}

// leaveList does nothing with nil.
func (s *Set) leaveList(l *listCharge) {
	if l == nil {
		return
	}
	l.members--
	if l.members == 0 {
		delete(s.lists, l.key)
		l.key.account.Give(l.bytes)
	}
}

// meterReplies updates the charge for output that is not events, and drops a bill that
// has become empty. It returns the account if it charges anything.
func (m *Member) meterReplies() *share.Account {
	bytes := m.QueuedBytes() - m.eventBytes()
	b := m.set.charges[m]
	if bytes > ordinaryReplyBytes && m.state != stateEnded {
		b = m.charge()
	} else {
		bytes = 0
	}
	if b == nil {
		return nil
	}
	b.account.Charge(bytes - b.replies)
	b.replies = bytes
	if bytes > 0 {
		return b.account
	}
	if b.list == nil {
		delete(m.set.charges, m)
	}
	return nil
}

// limitReplies cuts a member that leaves many replies unread while its account has no room.
func (m *Member) limitReplies() {
	if account := m.meterReplies(); account != nil && !account.Admit() {
		m.set.disconnect(m, DisconnectHardLimit)
	}
}

// bill returns the member's bill, which may be new, or nil if its owner does not pay.
func (m *Member) charge() *charge {
	s := m.set
	if b := s.charges[m]; b != nil {
		return b
	}
	owner, ok := m.owner.(PayingOwner)
	if !ok {
		return nil
	}
	if s.charges == nil {
		s.charges, s.lists = map[*Member]*charge{}, map[listKey]*listCharge{}
	}
	b := &charge{account: owner.Account()}
	s.charges[m] = b
	return b
}
