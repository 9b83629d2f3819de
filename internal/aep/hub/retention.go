package hub

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// retention counts the ways in which accepted events go missing from
// replay. Any goroutine.
type retention struct {
	evicted, returned, trimmed, conflicts atomic.Int64
}

// retentionLines rate-limits one fleet's warnings, so that they cannot suppress another
// fleet's.
type retentionLines struct {
	evicted, returned, trimmed, conflicts, questions, secondTexts, reruns limit.Log
}

func (r *retentionLines) init() {
	// Every relay that runs long enough evicts or trims finished sessions.
	r.evicted = limit.Log{Count: 1, Interval: time.Hour}
	r.trimmed = limit.Log{Count: 1, Interval: time.Hour}
	r.questions = limit.Log{Count: 1, Interval: time.Minute}
	r.returned = limit.Log{Count: 1, Interval: time.Minute}
}

// noteOutcome counts and logs what the buffers lost when ev was inserted: evicted sessions,
// trimmed events, or ev itself if it reuses an id. Any goroutine.
func (h *Hub) noteOutcome(f *Fleet, ev *aep.Event, o session.Outcome) {
	r := &h.retention
	if o.Evicted {
		h.warnOfSessionLimit(f, &f.lines.evicted,
			"session limit reached, evicting sessions from replay; raise %s to keep more", r.evicted.Add(1))
	}
	if o.Returned {
		r.returned.Add(1)
		h.warnOfSessionLimit(f, &f.lines.returned,
			"active sessions are evicted from replay; raise %s above the number of sessions in use", r.evicted.Load())
	}
	if o.Trimmed > 0 {
		total := r.trimmed.Add(int64(o.Trimmed))
		if _, ok := f.lines.trimmed.Allow(time.Now()); ok {
			setting := "AEP_BUFFER_BYTES"
			if f.Name != auth.DefaultFleet || h.Auth.FleetLimits(f.Name).BufferBytes != 0 {
				setting = "buffer_bytes in SLUICE_ACCESS"
			}
			if f.Buffers.ByteLimit() == h.Memory.Replay() && !h.hasOwnSize(f) {
				setting = "the memory limit"
			}
			h.Log.Warn("buffer byte limit reached, trimming events from replay; raise "+setting+" to keep more",
				"limit", f.Buffers.ByteLimit(), "trimmed", total, "fleet", f.Name)
		}
	}
	if o.Conflicts > 0 {
		r.conflicts.Add(1)
		f.conflictAt.Store(uint64(h.Events.Next() - 1))
	}
	if o.Conflicts != 1 {
		return
	}
	if skipped, ok := f.lines.conflicts.Allow(time.Now()); ok {
		h.Log.Warn("event reuses an id with other content and is missing from replay; give each event its own id",
			"session", ev.Session(), "event_source", fmt.Sprintf("%.200s", ev.Source()), "id", fmt.Sprintf("%.200s", ev.ID()),
			"lines_left_out", skipped, "fleet", f.Name)
	}
}

func (h *Hub) warnOfSessionLimit(f *Fleet, lines *limit.Log, format string, evicted int64) {
	if _, ok := lines.Allow(time.Now()); ok {
		setting := "AEP_MAX_SESSIONS"
		if h.Auth.FleetLimits(f.Name).MaxSessions != 0 {
			setting = "max_sessions in SLUICE_ACCESS"
		}
		h.Log.Warn(fmt.Sprintf(format, setting), "limit", f.Buffers.SessionLimit(), "evicted", evicted, "fleet", f.Name)
	}
}

func (h *Hub) warnOfForgottenQuestions(f *Fleet, shareBytes int64) {
	if _, ok := f.lines.questions.Allow(time.Now()); ok {
		h.Log.Warn("open questions fill the memory for summaries, forgetting the oldest; end the sessions that nobody answers",
			"limit", shareBytes, "fleet", f.Name)
	}
}

// typicalEventBytes is what an event of 600 bytes counts in a buffer.
const typicalEventBytes = 1000

// LogReach logs how many events the in-memory replay buffers of the configured fleets can hold,
// with one line for all fleets that have equal limits. The line is a warning if the history on
// disk, of historyBytes, can hold more, because a subscription with from=all replays only the
// buffers (R858).
func (h *Hub) LogReach(historyBytes int64) {
	var bounds []session.Config
	fleets := map[session.Config][]string{}
	for _, name := range slices.Sorted(maps.Keys(h.Auth.NamedFleets())) {
		c := h.boundsOf(name)
		if fleets[c] == nil {
			bounds = append(bounds, c)
		}
		fleets[c] = append(fleets[c], name)
	}
	for _, c := range bounds {
		events := min(float64(c.EventsPerSession)*float64(c.Sessions), float64(cmp.Or(c.Bytes, math.MaxInt64))/typicalEventBytes)
		log := h.Log.Info
		if events < float64(historyBytes)/typicalEventBytes {
			log = h.Log.Warn
		}
		log("from=all replays only the buffers; a cursor or since reads the whole history", "fleets", listFleets(fleets[c]),
			"about_events", int64(events), "buffer_bytes", units.FormatSize(c.Bytes), "buffer", c.EventsPerSession, "max_sessions", c.Sessions)
	}
}

// maxLoggedFleets bounds the names in one line of the log.
const maxLoggedFleets = 20

func listFleets(names []string) string {
	if more := len(names) - maxLoggedFleets; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxLoggedFleets], ","), more)
	}
	return strings.Join(names, ",")
}

// LastUnlistedLoss returns the latest position in the in-memory log at which the session
// buffers may have lost an event without a trace, or 0. A replay (session.Merge) reports
// ordinary losses as gaps, but it cannot see that a whole session was forgotten, or that an
// event was left out because it reuses an id.
func (f *Fleet) LastUnlistedLoss() stream.Pos {
	return max(f.Buffers.Forgotten(), stream.Pos(f.conflictAt.Load()))
}
