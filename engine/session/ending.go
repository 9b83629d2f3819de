package session

import (
	"slices"
	"unsafe"

	"github.com/sluice-relay/sluice/engine/stream"
)

// These bound an ending's memory, and the time for which making it holds a shard's lock.
const (
	maxEndingKeys    = 48
	maxEndingEntries = 4096
)

// KindedEvent is a stream.Event with search keys that have few values in a session, such as
// that of its type. A filter's kinds are sets of these keys: a matching event has a key from
// each set.
type KindedEvent interface {
	AppendKindKeys(dst []uint64) []uint64
}

// ending has an expired session's last entry of each kind. It shows that a reader with a filter
// lacks nothing, although the session went on after that reader's last entry (R4523). Immutable.
type ending struct {
	// marks has the highest entry with each key, in descending order of both Sequence and Pos.
	// Each is the only one at its Sequence, and no entry above it was missing.
	marks []mark
	// unknown is at least the Pos of each entry that was lost, unexamined or out of order.
	unknown stream.Pos
	created stream.Pos
}

type mark struct {
	key uint64
	point
}

// ending examines the entries from the highest down, until one is in doubt.
func (s *buffer) ending() *ending {
	n := &ending{unknown: max(s.lost, s.lastHole), created: s.created}
	var keys []uint64
	left := maxEndingEntries
	var l Lender
	for i, c := range slices.Backward(s.order.chunks) {
		if left <= 0 {
			n.unknown = max(n.unknown, c.high)
			continue
		}
		for j := c.len() - 1; j >= 0; j-- {
			l.reuse()
			e := s.entry(place{i, j}, &l)
			kinded, ok := e.Event.(KindedEvent)
			mayBeResent := s.hasPrior && !s.prior.Less(e.Sequence)
			if ok = ok && left > 0 && !e.Less(s.floor) && !mayBeResent; ok {
				keys = kinded.AppendKindKeys(keys[:0])
				ok = n.add(s, e, keys)
			}
			if !ok || n.isLate(e) {
				n.unknown = max(n.unknown, e.Pos())
			}
			left--
			if !ok || s.holeBefore(pointOf(e)) {
				left = 0
			}
		}
	}
	n.marks = slices.Clone(n.marks)
	return n
}

// add marks e for its keys that are new, and reports whether it could. It overwrites keys.
func (n *ending) add(s *buffer, e *stream.Entry, keys []uint64) bool {
	keys = slices.DeleteFunc(keys, func(key uint64) bool { return n.find(key) < len(n.marks) })
	if len(keys) == 0 {
		return true
	}
	if n.isLate(e) || len(n.marks)+len(keys) > maxEndingKeys {
		return false
	}
	for _, p := range s.order.equal(e.Sequence) {
		if p.pos != e.Pos() {
			return false
		}
	}
	for _, key := range keys {
		n.marks = append(n.marks, mark{key, pointOf(e)})
	}
	return true
}

// isLate reports whether e arrived after the lowest mark.
func (n *ending) isLate(e *stream.Entry) bool {
	return len(n.marks) > 0 && e.Pos() > n.marks[len(n.marks)-1].pos
}

// find returns the index of the first mark with one of the keys, or len(n.marks).
func (n *ending) find(keys ...uint64) int {
	for i, m := range n.marks {
		if slices.Contains(keys, m.key) {
			return i
		}
	}
	return len(n.marks)
}

// last returns the highest examined entry that may be of a filter's kinds, or the zero point.
func (n *ending) last(kinds [][]uint64) point {
	i := 0
	for _, keys := range kinds {
		i = max(i, n.find(keys...))
	}
	if i == len(n.marks) {
		return point{}
	}
	return n.marks[i].point
}

// rulesOut reports whether no entry from a position on was of a filter's kinds. n may be nil.
func (n *ending) rulesOut(kinds [][]uint64, from stream.Pos) bool {
	return n != nil && len(kinds) > 0 && max(n.unknown, n.last(kinds).pos) < from
}

// sizeBytes is 0 for nil.
func (n *ending) sizeBytes() int64 {
	if n == nil {
		return 0
	}
	return int64(unsafe.Sizeof(*n)) + int64(cap(n.marks))*int64(unsafe.Sizeof(mark{}))
}

// LocateLastOf is LocateExpired for the session's last entry of a filter's kinds; see
// [KindedEvent]. Any goroutine.
func (b *Buffers) LocateLastOf(kinds [][]uint64, session string, seq stream.Sequence) stream.Pos {
	n := b.dropped.endingOf(session)
	if n == nil || len(kinds) == 0 {
		return 0
	}
	last := n.last(kinds)
	mayBeResent := last.pos == n.created && seq.Seq > 0
	if last.Sequence != seq || mayBeResent {
		return 0
	}
	return last.pos
}

// OfKinds lets m leave out the gap of an expired session that had nothing more of a filter's
// kinds; see [KindedEvent]. Call it before Next.
func (m *Merge) OfKinds(kinds [][]uint64) { m.kinds = kinds }
