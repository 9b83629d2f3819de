package aepserver

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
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
	maxUnsentBytes  = 64 << 20 // of the responses of one lane
	maxQueries      = 256      // running or waiting in one lane
	entriesPerLock  = 128
)

var queryFields = []http1.Field{jsonType, corsField, {Name: "Cache-Control", Value: "no-store"}}

// queries is the state of the routes that read the session buffers. Ingest does
// no work for them. They run one at a time, outside the shared job pool and
// byte budget, so that dashboards cannot starve publishers or other surfaces.
type queries struct {
	lane               // for readers of all fleets
	lanes   sync.Map   // of the other readers, by *fleet
	running sync.Mutex // taken after a lane's mu, so that the lanes take turns
}

// lane holds the queries of one fleet, so that no fleet uses up another's limits.
type lane struct {
	pending atomic.Int64
	unsent  *serve.Budget

	mu sync.Mutex // held while a query runs, never on a loop
	// Guarded by mu: the summaries of the latest list, and its filter and ceiling.
	// An Info holds a log position, so it is unique across fleets.
	summaries map[session.Info]listing
	view      string
}

// listing is one session of the list.
type listing struct {
	session.Info
	fleet   *fleet
	summary []byte     // nil if no event matches
	latest  stream.Pos // of the matching events
}

// query holds the parameters that both routes take.
type query struct {
	grant   *auth.Grant
	fleets  []*fleet
	filter  *aep.Filter
	ceiling aep.Ceiling
	count   int
	remote  remoteClaims // for the session list
}

// parseQuery reads the fleet, the filter, the ceiling and the named count, and
// narrows them to the grant. If it returns false, it has refused the request.
func (s *Surface) parseQuery(x *serve.Exchange, g *auth.Grant, countName string, count int) (q query, ok bool) {
	if !s.guarded(x) || refuseRepeated(x, "filter", "capture", "session", "fleet") {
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
		return q, false
	}
	q = query{grant: g, fleets: s.fleetsOf(g), count: count}
	q.filter, q.ceiling = narrow(g, filter, ceiling)
	if name, _ := http1.QueryValue(x.Head.RawQuery, "fleet"); name != "" {
		q.fleets = slices.DeleteFunc(slices.Clone(q.fleets), func(f *fleet) bool { return f.name != name })
	}
	return q, true
}

// sessions implements GET /sessions (R57).
func (s *Surface) sessions(x *serve.Exchange, g *auth.Grant) {
	if q, ok := s.parseQuery(x, g, "limit", defaultSessions); ok {
		prepare := func() { q.remote = s.claimsElsewhere(g) }
		s.runPreparedQuery(x, g, prepare, func(ln *lane) []byte { return s.sessionsLocked(ln, q) })
	}
}

// sessionsLocked builds the list. It reads only the sessions that have changed
// since the lane's previous list.
func (s *Surface) sessionsLocked(ln *lane, q query) []byte {
	known := ln.summaries
	if view := q.ceiling.String() + " " + q.filter.Canonical(); view != ln.view {
		known, ln.view = nil, view
	}
	ln.summaries = make(map[session.Info]listing, len(known))
	var entries []*stream.Entry
	read := func(l listing) listing {
		if cached, ok := known[l.Info]; ok {
			l = cached
		} else {
			entries = s.held(entries, l.fleet, l.Name, q.filter)
			l.summary = summarize(entries, q.ceiling)
			for _, e := range entries {
				l.latest = max(l.latest, e.Pos())
			}
		}
		ln.summaries[l.Info] = l
		return l
	}
	list := byRecency(q.fleets)
	if q.grant.Filter != nil { // the order must not reveal hidden events
		for i, l := range list {
			list[i] = read(l)
		}
		slices.SortFunc(list, func(a, b listing) int { return cmp.Compare(b.latest, a.latest) })
		known = ln.summaries
	}
	p := page{limit: q.count}
	for _, l := range list {
		if l = read(l); l.summary != nil && !p.add(l.text(q.remote)) {
			break
		}
	}
	return fmt.Appendf(nil, `{"boot":%q,"sessions":[%s],"more":%t}`, s.Boot(), p.join(), p.more)
}

// byRecency returns the fleets' sessions without summaries, the most recently
// written first.
func byRecency(fleets []*fleet) (list []listing) {
	for _, f := range fleets {
		for _, info := range f.buffers.List() {
			list = append(list, listing{Info: info, fleet: f})
		}
	}
	slices.SortFunc(list, func(a, b listing) int { return cmp.Compare(b.Written, a.Written) })
	return list
}

func (l listing) text(remote remoteClaims) []byte {
	return fmt.Appendf(nil, `{%s,"connected":%t%s}`, l.summary, l.fleet.connected(l.Name, remote), fleetText(l.fleet))
}

// fleetText returns the JSON member that names f, or "" for the default fleet.
func fleetText(f *fleet) string {
	if f.name == auth.DefaultFleet {
		return ""
	}
	return `,"fleet":` + strconv.Quote(f.name)
}

// lastEvents implements GET /sessions/events (R59).
func (s *Surface) lastEvents(x *serve.Exchange, g *auth.Grant) {
	q, ok := s.parseQuery(x, g, "last", defaultLast)
	if !ok {
		return
	}
	name, _ := http1.QueryValue(x.Head.RawQuery, "session")
	if name == "" {
		respond(x, 400, textCORSFields, []byte("the query parameter session is missing; GET /sessions lists the sessions\n"))
		return
	}
	s.runQuery(x, g, func(*lane) []byte { return s.lastEventsBody(name, q) })
}

func (s *Surface) lastEventsBody(name string, q query) []byte {
	entries, origin := s.firstHeld(name, q)
	at := stream.Sequence{Seq: -1}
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
	return fmt.Appendf(nil, `{"boot":%q,"events":[%s],"position":%s,"more":%t%s}`,
		s.Boot(), p.join(), positionText(name, at), p.more, origin)
}

// firstHeld returns a session's matching entries from the first fleet that has
// any, and the JSON members that name that fleet and the others (R671).
func (s *Surface) firstHeld(name string, q query) (entries []*stream.Entry, members string) {
	var others []string
	for _, f := range q.fleets {
		switch held := s.held(nil, f, name, q.filter); {
		case len(held) == 0:
		case entries == nil:
			entries, members = held, fleetText(f)
		default:
			others = append(others, strconv.Quote(f.name))
		}
	}
	if others != nil {
		members += `,"other_fleets":[` + strings.Join(others, ",") + "]"
	}
	return entries, members
}

// held returns a session's entries that match, in order. It reuses buf.
func (s *Surface) held(buf []*stream.Entry, f *fleet, name string, filter *aep.Filter) []*stream.Entry {
	replay, _, _ := f.buffers.Start(name, stream.Sequence{Seq: -1}, s.cfg.Events.Next())
	entries := buf[:0]
	for gap, done := false, false; !done; {
		read := len(entries)
		if entries, gap, _, done = f.buffers.Next(&replay, entries, entriesPerLock, math.MaxInt); gap {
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

// laneOf returns the lane for g's queries. The error is a message for the client.
func (s *Surface) laneOf(g *auth.Grant) (*lane, error) {
	if g.AllFleets {
		return &s.queries.lane, nil
	}
	f, err := s.fleet(g.Fleet)
	if err != nil {
		return nil, err
	}
	ln, _ := s.queries.lanes.LoadOrStore(f, &lane{unsent: serve.NewBudget(maxUnsentBytes)})
	return ln.(*lane), nil
}

// runQuery answers x with the body that build returns. It calls build off the
// loop, with the lane's mu held. Loop only.
func (s *Surface) runQuery(x *serve.Exchange, g *auth.Grant, build func(*lane) []byte) {
	s.runPreparedQuery(x, g, func() {}, build)
}

// runPreparedQuery is runQuery with a first step that may wait for other nodes.
// Only the queries of the same lane wait with it.
func (s *Surface) runPreparedQuery(x *serve.Exchange, g *auth.Grant, prepare func(), build func(*lane) []byte) {
	ln, err := s.laneOf(g)
	if err != nil {
		unavailable(x, err.Error())
		return
	}
	if ln.pending.Add(1) > maxQueries {
		ln.pending.Add(-1)
		unavailable(x, fmt.Sprintf("more than %d session queries are waiting (fixed limit)", maxQueries))
		return
	}
	x.Keep()
	l := x.Loop()
	go func() {
		var body []byte
		defer l.Later(func() { s.answerQuery(x, ln, body) })
		defer l.Recover()
		ln.mu.Lock()
		defer ln.mu.Unlock()
		prepare()
		s.queries.running.Lock()
		defer s.queries.running.Unlock()
		if !s.shut.Load() {
			body = build(ln)
		}
	}()
}

// answerQuery sends a query's body, which is nil after a panic or at shutdown.
// Loop only.
func (s *Surface) answerQuery(x *serve.Exchange, ln *lane, body []byte) {
	ln.pending.Add(-1)
	size := min(int64(len(body)), maxUnsentBytes) // one event may be larger
	switch {
	case s.shut.Load():
		unavailable(x, "shutting down")
	case body == nil:
		respond(x, 500, textCORSFields, []byte("cannot read the sessions\n"))
	case !ln.unsent.Take(size):
		unavailable(x, fmt.Sprintf("unread responses to session queries exceed %d bytes (fixed limit)", maxUnsentBytes))
	default:
		x.Lend(&http1.Response{Status: 200, Fields: queryFields, Body: body, KeepAlive: true}, func() { ln.unsent.Give(size) })
	}
}
