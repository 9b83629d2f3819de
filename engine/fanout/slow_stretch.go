package fanout

import (
	"unique"

	"github.com/sluice-relay/sluice/engine/stream"
)

// stretch records that the log entries in [from, to) hold count frames for a member that
// reads the log at its own pace, and that all of those frames may be dropped if it stalls.
type stretch struct {
	from, to stream.Pos
	count    int64
}

// stretchKey names a stretch, as the former members of equal groups see it.
type stretchKey struct {
	group unique.Handle[string] // a handle, because a Group.key can be long
	from  stream.Pos
}

// maxStretches bounds catchUp.stretches to about 1 MB.
const maxStretches = 1 << 14

// stretchFrom returns the stretch of a self-paced member that begins at from. Members with equal
// subscriptions share it: if each tested every entry, the log would overtake a crowd of them.
// It is empty only if the entry at from must be delivered or is not among the matched entries of
// the log. k must not be spent.
func (m *Member) stretchFrom(from stream.Pos, k *seeker) stretch {
	cu := &m.set.catchUp
	key := stretchKey{m.former.key, from}
	if a, ok := cu.stretches[key]; ok {
		k.work += len(m.subs) // the caller may have tested the first entry
		return a
	}
	a := m.walkStretch(from, k)
	if a.count == 0 {
		return a // the postings skip such entries quickly
	}
	if cu.stretches == nil || len(cu.stretches) == maxStretches {
		cu.stretches = map[stretchKey]stretch{}
	}
	cu.stretches[key] = a
	return a
}

// walkStretch counts the droppable frames from a position on, up to the first selected entry that
// is not droppable. It also stops once it has left the log's block, because members that begin at
// different positions would otherwise never meet.
func (m *Member) walkStretch(from stream.Pos, k *seeker) stretch {
	matched := m.set.matcher.cursor
	blockEnd := from - (from-1)%stream.BlockEntries + stream.BlockEntries // positions count from 1
	a := stretch{from: from, to: from}
	for a.to < min(blockEnd, matched) && !k.spent() {
		e, err := m.set.log.At(a.to)
		if err != nil {
			break
		}
		frames := m.framesOf(e)
		if frames > 0 && !e.Droppable {
			break
		}
		a.count += frames
		a.to = k.after(a.to, matched, frames > 0)
	}
	return a
}

// framesOf returns how many subscriptions of a self-paced member select the event e.
func (m *Member) framesOf(e *stream.Entry) (n int64) {
	for _, sub := range m.subs {
		if sub.selectsEvent(e) {
			n++
		}
	}
	return n
}

// selectsEvent reports whether s selects e, other than as the update of a mirror.
func (s *Sub) selectsEvent(e *stream.Entry) bool { return !s.mirrors && s.Selector.Match(e.Event) }
