package hub

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// HoldsReported reports whether the fleet already has the OpenTelemetry event with this id,
// either in the session's buffer or among the remembered ids.
func (f *Fleet) HoldsReported(session, source, id string) bool {
	return f.IDs.Has(session, id) || f.Buffers.Holds(session, entry.DedupeKeyOf(source, id))
}

// HeldElsewhere reports whether an id came from OpenTelemetry under another session's name.
func (f *Fleet) HeldElsewhere(session, id string) bool { return f.IDs.hasElsewhere(session, id) }

// NumberedTwice reports whether ev is an OpenTelemetry record that the fleet already has under
// another seq, because two nodes received and numbered it at the same time (R1229). A repeat
// with the same seq does not count: any emitter may resend an event.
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
	// If the numbers began again after an expiry, a subscriber that resumes would skip the new events.
	return max(seq, f.Summaries.HighestSeq(name), f.Buffers.ExpiredAt(name).Seq)
}
