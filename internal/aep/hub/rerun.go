package hub

import (
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

const (
	// clockSlack is how far a publisher's clock may be ahead of the relay's.
	clockSlack = time.Minute
	// rerunLineInterval is the least time between two warnings about one session.
	rerunLineInterval = time.Minute
)

// checkRerun detects a publisher that runs an ended session again, and restarts seq without
// raising the epoch. It counts and logs such an event (R2403). The caller has just offered e to
// its session's buffer, with the result o, and has found that e's epoch and seq are not after
// the session's final event. That final event was stored at endedMillis or earlier.
func (h *Hub) checkRerun(f *Fleet, e *stream.Entry, o session.Outcome, endedMillis int64) {
	if !f.isRerun(e, o, endedMillis) {
		return
	}
	h.reruns.Add(1)
	now := time.Now()
	key := xxhash.Sum64String(f.Name + "\x00" + e.Session)
	if due, _ := h.rerunSessions.Allow(key, rerunLineInterval, rerunLineInterval, now); !due {
		return
	}
	if skipped, ok := f.lines.reruns.Allow(now); ok {
		ev := entry.EventOf(e)
		h.Log.Warn("an ended session runs again without a new epoch, so its state and questions are not listed; "+
			"raise epoch whenever seq starts again, or use a new session name",
			"session", ev.Session(), "event_source", fmt.Sprintf("%.200s", ev.Source()), "epoch", ev.Epoch(),
			"lines_left_out", skipped, "fleet", f.Name)
	}
}

// isRerun reports whether e belongs to a second run of its session, as opposed to being resent
// or late, both of which AEP allows.
func (f *Fleet) isRerun(e *stream.Entry, o session.Outcome, endedMillis int64) bool {
	ev := entry.EventOf(e)
	held := f.Buffers.Entry(e.Session, summary.PositionOf(ev))
	if held != nil && held.Pos() != e.Pos() {
		return o.Buffered || o.Conflicts > 0 // a resend is neither
	}
	// The buffer has no other event with this epoch and seq to compare with. That is common,
	// because ended sessions are evicted first. So go by the event's own timestamp: it belongs
	// to a second run if it is more than clockSlack after the session's end.
	happened, ok := ev.Time()
	return ok && happened.Sub(time.UnixMilli(endedMillis)) > clockSlack
}
