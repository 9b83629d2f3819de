package aepserver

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
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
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

// queries is the state of the routes that list sessions and their events. They
// read memory one at a time, outside the shared job pool and byte budget, so that
// dashboards cannot starve publishers or other surfaces.
type queries struct {
	lane               // for readers of all fleets
	lanes   sync.Map   // of the other readers, by *fleet
	running sync.Mutex // taken after a lane's mu, so that the lanes take turns
}

// lane holds the queries of one fleet, so that no fleet uses up another's limits.
type lane struct {
	pending atomic.Int64
	unsent  *serve.Budget

	reading sync.Mutex // held by a query that reads the history; taken before mu

	mu sync.Mutex // held while a query reads memory, never on a loop
	// Guarded by mu: the summaries of the latest list, and its filter and ceiling.
	// An Info holds a log position, so it is unique across fleets.
	summaries map[session.Info]listing
	view      string
}

// query holds the parameters that both routes take.
type query struct {
	grant   *auth.Grant
	fleets  []*hub.Fleet
	filter  *aep.Filter
	ceiling aep.Ceiling
	count   int
	resume  pageToken // zero for the first page
}

// parseQuery reads the fleet, the filter, the ceiling and the named count, and
// narrows them to the grant. If it returns false, it has refused the request.
func (s *Surface) parseQuery(x *serve.Exchange, g *auth.Grant, countName string, count int) (q query, ok bool) {
	if !s.guarded(x) || refuseRepeated(x, "filter", "capture", "session", "fleet", "since", "page") {
		return q, false
	}
	filter, ceiling, refusal := s.worker(x.Worker()).parseView(x.Head)
	if text, _ := http1.QueryValue(x.Head.RawQuery, countName); text != "" {
		var err error
		if count, err = strconv.Atoi(text); err != nil || count < 1 || count > maxQueryCount {
			refusal = fmt.Sprintf("%s must be a whole number from 1 to %d (fixed limit)", countName, maxQueryCount)
		}
	}
	token, _ := http1.QueryValue(x.Head.RawQuery, "page")
	resume, valid := parsePageToken(token)
	if !valid {
		refusal = "page must be the value of next in the previous response"
	}
	if refusal != "" {
		respond(x, 400, textCORSFields, []byte(refusal+"\n"))
		return q, false
	}
	q = query{grant: g, fleets: s.hub.FleetsOf(g), count: count, resume: resume}
	q.filter, q.ceiling = hub.Narrow(g, filter, ceiling)
	if name, _ := http1.QueryValue(x.Head.RawQuery, "fleet"); name != "" {
		q.fleets = slices.DeleteFunc(slices.Clone(q.fleets), func(f *hub.Fleet) bool { return f.Name != name })
	}
	return q, true
}

// fleetText returns the JSON member that names f, or "" for the default fleet.
func fleetText(f *hub.Fleet) string {
	if f.Name == auth.DefaultFleet {
		return ""
	}
	return `,"fleet":` + strconv.Quote(f.Name)
}

// held returns a session's buffered entries that match, in order. It reuses buf.
func (s *Surface) held(buf []*stream.Entry, f *hub.Fleet, name string, filter *aep.Filter) []*stream.Entry {
	replay, _, _ := f.Buffers.Start(name, summary.BeforeAll, s.cfg.Events.Next())
	entries := buf[:0]
	for gap, done := false, false; !done; {
		read := len(entries)
		if entries, gap, _, done = f.Buffers.Next(&replay, entries, entriesPerLock, math.MaxInt); gap {
			entries = entries[read:] // the earlier ones have been trimmed too
		}
	}
	return slices.DeleteFunc(entries, func(e *stream.Entry) bool { return !filter.Match(entry.EventOf(e)) })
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
	f, err := s.hub.Fleet(g.Fleet)
	if err != nil {
		return nil, err
	}
	ln, _ := s.queries.lanes.LoadOrStore(f, &lane{unsent: serve.NewBudget(maxUnsentBytes)})
	return ln.(*lane), nil
}

// inTurn calls read with the lane's mu held while no other query reads memory,
// unless the relay is shutting down.
func (s *Surface) inTurn(ln *lane, read func()) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	s.queries.running.Lock()
	defer s.queries.running.Unlock()
	if !s.store.IsShut() {
		read()
	}
}

// runInLane answers x with the result of build, which it calls off the loop. An error
// is a message for the client. Loop only.
func (s *Surface) runInLane(x *serve.Exchange, g *auth.Grant, build func(*lane) ([]byte, error)) {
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
		defer l.Later(func() { s.answerQuery(x, ln, body, err) })
		defer l.Recover()
		body, err = build(ln)
	}()
}

// answerQuery sends a query's body, which is nil after a panic or at shutdown.
// Loop only.
func (s *Surface) answerQuery(x *serve.Exchange, ln *lane, body []byte, err error) {
	ln.pending.Add(-1)
	size := min(int64(len(body)), maxUnsentBytes) // one event may be larger
	switch {
	case s.store.IsShut():
		unavailable(x, "shutting down")
	case err != nil:
		unavailable(x, "cannot read the history: "+err.Error())
	case body == nil:
		respond(x, 500, textCORSFields, []byte("cannot read the sessions\n"))
	case !ln.unsent.Take(size):
		unavailable(x, fmt.Sprintf("unread responses to session queries exceed %d bytes (fixed limit)", maxUnsentBytes))
	default:
		x.Lend(&http1.Response{Status: 200, Fields: queryFields, Body: body, KeepAlive: true}, func() { ln.unsent.Give(size) })
	}
}
