package hub

import (
	"hash/maphash"
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// minReportedIDs is how many of its latest ids a fleet is sure to remember. It keeps up
// to twice as many, in about 5 MB.
const minReportedIDs = 1 << 16

// reportedIDs remembers the latest events of a fleet's sessions that come from
// OpenTelemetry, whether or not a buffer still has them (R1227). Ingest fills it, so it
// has other nodes' events and those that are read back. Any goroutine.
type reportedIDs struct {
	mu sync.Mutex // nothing is locked under it
	// Guarded by mu. Each key has the clock of its addition. A session's deletion is the
	// key with the empty id, which outlasts the ids that it cancels.
	young, old map[uint64]uint64
	clock      uint64
}

var idSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func reportedKey(session, id string) uint64 {
	return maphash.String(idSeeds[0], session) ^ maphash.String(idSeeds[1], id)
}

// add does nothing for other sessions.
func (t *reportedIDs) add(session, id string) {
	if !summary.OriginOf(session).CountsByID() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.young == nil || len(t.young) >= minReportedIDs {
		t.young, t.old = map[uint64]uint64{}, t.young
	}
	t.clock++
	t.young[reportedKey(session, id)] = t.clock
}

func (t *reportedIDs) has(session, id string) bool {
	key, deletion := reportedKey(session, id), reportedKey(session, "")
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.young[key], t.old[key]) > max(t.young[deletion], t.old[deletion])
}

func (t *reportedIDs) delete(session string) { t.add(session, "") }

func (t *reportedIDs) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.young, t.old = nil, nil
}

// HoldsReported reports whether the fleet has an event of a session that comes from
// OpenTelemetry, in its buffer or among the latest ids.
func (f *Fleet) HoldsReported(session, source, id string) bool {
	return f.ids.has(session, id) || f.Buffers.Holds(session, entry.DedupeKeyOf(source, id))
}

// NumberedTwice reports whether ev is a record that is held under another seq, because
// two nodes took it at once (R1229). A repeat with the same seq is any emitter's right.
func (f *Fleet) NumberedTwice(ev *aep.Event) bool {
	if !summary.OriginOf(ev.Session()).CountsByID() || !f.HoldsReported(ev.Session(), ev.Source(), ev.ID()) {
		return false
	}
	held := f.Buffers.Entry(ev.Session(), summary.PositionOf(ev))
	return held == nil || entry.EventOf(held).ID() != ev.ID()
}

// HighestSeq returns the seq of a session's highest position, or 0.
func (f *Fleet) HighestSeq(name string) (seq int64) {
	f.Buffers.Contains(name, 1, func(held stream.Event) bool {
		ev, _ := entry.Unwrap(held)
		seq = summary.PositionOf(ev).Seq
		return true
	})
	return max(seq, f.Summaries.HighestSeq(name))
}
