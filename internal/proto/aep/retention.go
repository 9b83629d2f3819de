package aep

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/internal/limit"
)

// retention counts and logs the ways in which accepted events go missing from
// replay. Any goroutine.
type retention struct {
	evicted, returned, trimmed, conflicts atomic.Int64

	evictedLines, returnedLines, trimmedLines, conflictLines limit.Log
}

func (r *retention) init() {
	// Every relay that runs long enough evicts or trims finished sessions.
	r.evictedLines = limit.Log{Count: 1, Interval: time.Hour}
	r.trimmedLines = limit.Log{Count: 1, Interval: time.Hour}
	r.returnedLines = limit.Log{Count: 1, Interval: time.Minute}
}

// noteOutcome reports what buffering ev has cost. Any goroutine.
func (s *Surface) noteOutcome(f *fleet, ev *aep.Event, o session.Outcome) {
	r := &s.retention
	if o.Evicted {
		s.warnOfSessionLimit(f, &r.evictedLines,
			"session limit reached, evicting sessions from replay; raise AEP_MAX_SESSIONS to keep more", r.evicted.Add(1))
	}
	if o.Returned {
		r.returned.Add(1)
		s.warnOfSessionLimit(f, &r.returnedLines,
			"active sessions are evicted from replay; raise AEP_MAX_SESSIONS above the number of sessions in use", r.evicted.Load())
	}
	if o.Trimmed > 0 {
		total := r.trimmed.Add(int64(o.Trimmed))
		if _, ok := r.trimmedLines.Allow(time.Now()); ok {
			s.cfg.Log.Warn("buffer byte limit reached, trimming events from replay; raise AEP_BUFFER_BYTES to keep more",
				"limit", f.buffers.ByteLimit(), "trimmed", total, "fleet", f.name)
		}
	}
	if o.Conflicts > 0 {
		r.conflicts.Add(1)
	}
	if o.Conflicts != 1 {
		return
	}
	if skipped, ok := r.conflictLines.Allow(time.Now()); ok {
		s.cfg.Log.Warn("event reuses an id with other content and is missing from replay; give each event its own id",
			"session", ev.Session(), "event_source", fmt.Sprintf("%.200s", ev.Source()), "id", fmt.Sprintf("%.200s", ev.ID()),
			"lines_left_out", skipped, "fleet", f.name)
	}
}

func (s *Surface) warnOfSessionLimit(f *fleet, lines *limit.Log, msg string, evicted int64) {
	if _, ok := lines.Allow(time.Now()); ok {
		s.cfg.Log.Warn(msg, "limit", f.buffers.SessionLimit(), "evicted", evicted, "fleet", f.name)
	}
}
