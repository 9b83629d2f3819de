package aep

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Limits of GET /sessions and GET /sessions/events (R60).
const (
	defaultSessions = 1000
	defaultLast     = 100
	maxQueryCount   = 10_000
	maxQueryBytes   = 8 << 20  // of one response
	maxUnsentBytes  = 64 << 20 // of all responses
	maxQueries      = 256      // running or waiting
	entriesPerLock  = 128
)

var queryFields = []http1.Field{jsonType, corsField, {Name: "Cache-Control", Value: "no-store"}}

// queries is the state of the routes that read the session buffers. Ingest does
// no work for them. They run one at a time, outside the shared job pool and
// byte budget, so that dashboards cannot starve publishers or other surfaces.
type queries struct {
	pending atomic.Int64
	unsent  *serve.Budget

	mu sync.Mutex // held while a query runs, never on a loop
	// Guarded by mu: the summaries of the latest list, and its filter and ceiling.
	summaries map[session.Info][]byte
	view      string
}

// query holds the parameters that both routes take.
type query struct {
	filter  *aep.Filter
	ceiling aep.Ceiling
	count   int
}

// parseQuery reads the filter, the ceiling and the named count. If it returns
// false, it has refused the request.
func (s *Surface) parseQuery(x *serve.Exchange, countName string, count int) (q query, ok bool) {
	if !s.guarded(x) || refuseRepeated(x, "filter", "capture", "session") {
		return q, false
	}
	filter, ceiling, refusal := s.worker(x.Worker()).parseView(x.Head)
	if text, _ := http1.QueryValue(x.Head.RawQuery, countName); text != "" {
		var err error
		if count, err = strconv.Atoi(text); err != nil || count < 1 || count > maxQueryCount {
			refusal = fmt.Sprintf("%s must be a whole number from 1 to %d (fixed limit)", countName, maxQueryCount)
		}
	}
	if refusal != "" {
		respond(x, 400, textCORSFields, []byte(refusal+"\n"))
	}
	return query{filter, ceiling, count}, refusal == ""
}

// sessions implements GET /sessions (R57).
func (s *Surface) sessions(x *serve.Exchange, _ *auth.Grant) {
	if q, ok := s.parseQuery(x, "limit", defaultSessions); ok {
		s.runQuery(x, func() []byte { return s.sessionsLocked(q) })
	}
}

// sessionsLocked builds the list. It reads only the sessions that have changed
// since the previous list.
func (s *Surface) sessionsLocked(q query) []byte {
	known := s.queries.summaries
	if view := q.ceiling.String() + " " + q.filter.Canonical(); view != s.queries.view {
		known, s.queries.view = nil, view
	}
	s.queries.summaries = make(map[session.Info][]byte, len(known))
	var entries []*stream.Entry
	p := page{limit: q.count}
	for _, info := range s.cfg.Buffers.List() {
		summary, ok := known[info]
		if !ok {
			entries = s.held(entries, info.Name, q.filter)
			summary = summarize(entries, q.ceiling)
		}
		s.queries.summaries[info] = summary
		_, claimants := s.fleets.all()[0].claims.target(info.Name)
		if summary != nil && !p.add(fmt.Appendf(nil, `{%s,"connected":%t}`, summary, claimants > 0)) {
			break
		}
	}
	return fmt.Appendf(nil, `{"boot":%q,"sessions":[%s],"more":%t}`, s.cfg.Boot, p.join(), p.more)
}

// lastEvents implements GET /sessions/events (R59).
func (s *Surface) lastEvents(x *serve.Exchange, _ *auth.Grant) {
	q, ok := s.parseQuery(x, "last", defaultLast)
	if !ok {
		return
	}
	name, _ := http1.QueryValue(x.Head.RawQuery, "session")
	if name == "" {
		respond(x, 400, textCORSFields, []byte("the query parameter session is missing; GET /sessions lists the sessions\n"))
		return
	}
	s.runQuery(x, func() []byte { return s.lastEventsBody(name, q) })
}

func (s *Surface) lastEventsBody(name string, q query) []byte {
	entries, at := s.held(nil, name, q.filter), stream.Sequence{Seq: -1}
	if len(entries) > 0 {
		at = entries[len(entries)-1].Sequence
	}
	p := page{limit: q.count}
	for _, e := range slices.Backward(entries) {
		if !p.add(textAt(e, q.ceiling)) {
			break
		}
	}
	slices.Reverse(p.items)
	return fmt.Appendf(nil, `{"boot":%q,"events":[%s],"position":%s,"more":%t}`,
		s.cfg.Boot, p.join(), positionText(name, at), p.more)
}

// held returns a session's entries that match, in order. It reuses buf.
func (s *Surface) held(buf []*stream.Entry, name string, filter *aep.Filter) []*stream.Entry {
	replay, _, _ := s.cfg.Buffers.Start(name, stream.Sequence{Seq: -1}, s.cfg.Events.Next())
	entries := buf[:0]
	for gap, done := false, false; !done; {
		read := len(entries)
		if entries, gap, _, done = s.cfg.Buffers.Next(&replay, entries, entriesPerLock, math.MaxInt); gap {
			entries = entries[read:] // the earlier ones have been trimmed too
		}
	}
	return slices.DeleteFunc(entries, func(e *stream.Entry) bool { return !filter.Match(eventOf(e)) })
}

// page collects the elements of a JSON array, within a count and maxQueryBytes.
type page struct {
	limit, size int
	items       [][]byte
	more        bool // an element did not fit
}

// add reports whether item fits. The first one always does.
func (p *page) add(item []byte) bool {
	p.size += len(item)
	if p.more = len(p.items) == p.limit || len(p.items) > 0 && p.size > maxQueryBytes; !p.more {
		p.items = append(p.items, item)
	}
	return !p.more
}

func (p *page) join() []byte { return bytes.Join(p.items, []byte(",")) }

// runQuery answers x with the body that build returns. It calls build off the
// loop, with queries.mu held. Loop only.
func (s *Surface) runQuery(x *serve.Exchange, build func() []byte) {
	qs := &s.queries
	if qs.pending.Add(1) > maxQueries {
		qs.pending.Add(-1)
		unavailable(x, fmt.Sprintf("more than %d session queries are waiting (fixed limit)", maxQueries))
		return
	}
	x.Keep()
	l := x.Loop()
	go func() {
		var body []byte
		defer l.Later(func() { s.answerQuery(x, body) })
		defer l.Recover()
		qs.mu.Lock()
		defer qs.mu.Unlock()
		if !s.shut.Load() {
			body = build()
		}
	}()
}

// answerQuery sends a query's body, which is nil after a panic or at shutdown.
// Loop only.
func (s *Surface) answerQuery(x *serve.Exchange, body []byte) {
	qs := &s.queries
	qs.pending.Add(-1)
	size := min(int64(len(body)), maxUnsentBytes) // one event may be larger
	switch {
	case s.shut.Load():
		unavailable(x, "shutting down")
	case body == nil:
		respond(x, 500, textCORSFields, []byte("cannot read the sessions\n"))
	case !qs.unsent.Take(size):
		unavailable(x, fmt.Sprintf("unread responses to session queries exceed %d bytes (fixed limit)", maxUnsentBytes))
	default:
		x.Lend(&http1.Response{Status: 200, Fields: queryFields, Body: body, KeepAlive: true}, func() { qs.unsent.Give(size) })
	}
}
