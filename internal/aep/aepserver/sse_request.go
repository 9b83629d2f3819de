package aepserver

import (
	"cmp"
	"errors"
	"hash/maphash"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
)

// streamRequest is what GET /stream asks for.
type streamRequest struct {
	filter    *aep.Filter
	ceiling   aep.Ceiling
	plan      fanout.Plan
	delay     delay // zero unless it is live
	live      bool
	notices   bool
	showFleet bool
	cursor    bool                 // it reads from start, and has no plan
	start     history.Cursor       // zero if it is unreadable
	rows      *aep.RowFilter       // if set, it watches sessions instead of events
	watched   *listing.RowSelector // of rows, once the fleet is known
	userAgent uint64               // hash of User-Agent
	ignored   string               // see ignoredParameters
	missesNew bool                 // it gets fromWarning
}

func (req *streamRequest) form(wire int) stream.Form {
	return entry.ShowingFleet(entry.FormOf(req.ceiling, wire), req.showFleet)
}

// parseStream reads the parameters of GET /stream. If several are wrong, the first check
// that fails gives the refusal, and clients can rely on that order (R270).
func (s *Surface) parseStream(w *worker, h *http1.Head, grant *auth.Grant) (req streamRequest, refusal string) {
	get := func(name string) string {
		v, _ := http1.QueryValue(h.RawQuery, name)
		return v
	}
	if req.filter, req.ceiling, refusal = w.parseView(h); refusal != "" {
		return req, refusal
	}
	req.showFleet = asksForFleets(h)
	if req.showFleet && req.filter.TestsFleet() {
		return req, fleetFilterRefusal
	}
	if get(aep.ShowFleet) == aep.ShowFleetAuto {
		req.showFleet = s.choosesToShowFleets(grant, req.filter)
	}
	req.ignored = ignoredParameters(h)
	named := req.filter.Sessions() // only the client's own filter asks for a replay
	req.filter, req.ceiling = hub.Narrow(grant, req.filter, req.ceiling)
	positions, all, entries, err := aep.ParseFromQuery([]byte(get("from")), s.cfg.MaxFrom)
	switch {
	case errors.Is(err, aep.ErrFromTooLarge):
		return req, "from too large: " + aep.FromTooLargeReason(s.cfg.MaxFrom)
	case err != nil:
		return req, "bad from JSON"
	}
	req.live, req.notices = get("live") != "0", get("notices") == "1"
	if req.live {
		req.delay = s.delayOf(grant, get("delay"))
	}
	cursor := get("cursor")
	since := get("since")
	// event-source-polyfill resumes with a parameter instead of the header (R4940).
	lastID := cmp.Or(string(h.Header("Last-Event-ID")), get("lastEventId"))
	req.cursor = cursor+since != "" || (get("from") == "" && history.ParseCursor(lastID).Kind != 0)
	if req.cursor {
		if get("from") != "" {
			return req, "from cannot be combined with cursor or since"
		}
		req.start = s.startOf(cmp.Or(lastID, cursor), since, w.Loop().Now())
		return req, ""
	}
	req.userAgent = maphash.Bytes(readerSeed, h.Header("User-Agent"))
	if entries == 0 && !all {
		// Last-Event-ID applies only in this case (R276 to R278).
		if name, epoch, seq, ok := sse.ParseLastEventID([]byte(lastID)); ok {
			positions = []aep.Position{{Session: name, Epoch: epoch, Seq: seq}}
		}
	}
	namesStart := all || entries > 0 || len(positions) > 0
	if !req.live && !namesStart && hasParameter(h, "cursor") {
		return req, emptyCursorRefusal
	}
	if !req.live && !namesStart && hasParameter(h, "since") {
		return req, emptySinceRefusal
	}
	req.plan = planOf(positions, all)
	if req.live && entries > 0 {
		selected := req.filter.Sessions()
		req.missesNew = len(selected) == 0 || len(extraSessions(selected, positions)) > 0
	}
	if req.live && entries == 0 && len(positions) > 0 {
		req.plan = fanout.Plan{Resume: &fanout.Resume{Last: req.plan.From[0], Sessions: req.filter.Sessions()}}
	}
	if !req.live && !all {
		req.plan.Extra = extraSessions(named, positions)
	}
	return req, ""
}

// parseView reads the parameters filter and capture.
func (w *worker) parseView(h *http1.Head) (filter *aep.Filter, ceiling aep.Ceiling, refusal string) {
	text, _ := http1.QueryValue(h.RawQuery, "filter")
	filter, err := w.parseFilter([]byte(text))
	if err == nil {
		text, _ = http1.QueryValue(h.RawQuery, "capture")
		ceiling, err = aep.ParseCeilingQuery([]byte(text))
	}
	switch {
	case errors.Is(err, aep.ErrFilterSyntax):
		refusal = "bad filter JSON"
	case err != nil:
		refusal = err.Error()
	}
	return filter, ceiling, refusal
}

func planOf(positions []aep.Position, all bool) fanout.Plan {
	p := fanout.Plan{All: all}
	for _, at := range positions {
		p.From = append(p.From, fanout.From{
			Session: at.Session,
			After:   stream.Sequence{Epoch: at.Epoch, Seq: at.Seq},
		})
	}
	return p
}

// extraSessions are the sessions that a finite replay adds: those that the
// filter names and from does not (R279).
func extraSessions(wanted []string, positions []aep.Position) (extra []string) {
	named := make(map[string]bool, len(positions))
	for _, p := range positions {
		named[p.Session] = true
	}
	for _, name := range wanted {
		if !named[name] {
			named[name] = true
			extra = append(extra, name)
		}
	}
	return extra
}
