package listing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/control"
	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
)

// listed is one session of the list.
type listed struct {
	session.Info // Events is 0 unless the listing comes from a buffer
	fleet        *hub.Fleet
	cataloged    *summary.Table // has its summary, if the fleet's table does not
	members      []byte         // nil if no event matches
	latest       stream.Pos     // of the matching events
	written      history.Cursor // the same, as a cursor; its Batch, Index and Time count
	rank         int            // its place in the plain list
}

func (l listed) place() summary.Place { return summary.PlaceOf(l.written) }

func (l listed) table() *summary.Table { return cmp.Or(l.cataloged, l.fleet.Summaries) }

// text returns the session's JSON for the list. To l.members, it adds the members that can change
// without an event, such as whether the session's agent is connected for commands.
func (l listed) text(filter *aep.Filter, ceiling aep.Ceiling, remote control.RemoteClaims) []byte {
	return l.table().Listed(l.Name, l.members, filter, ceiling, remote.ClaimOn(l.fleet, l.Name))
}

// PlainSessions returns the body of GET /sessions without since, or nil at shutdown.
func (s *Queries) PlainSessions(queue *Queue, q Query) (body []byte) {
	queue.plainLists <- struct{}{}
	defer func() { <-queue.plainLists }()
	var chosen []listed
	var more, omitted bool
	s.inSlices(queue, func(pause func()) {
		r := s.newLister(queue, q, pause)
		chosen, more = r.choose(r.bufferedSessions())
		omitted = slices.ContainsFunc(q.Fleets, r.omitsInMemory)
	})
	omitted = omitted || s.omitsCataloged(q)
	remote := s.claimsOn(q.Grant, chosen)
	s.inSlices(queue, func(pause func()) {
		p := plainPage(q, chosen, remote, pause)
		body = fmt.Appendf(nil, `{"boot":%q,"sessions":[%s],"more":%t%s}`, s.store.Boot(), p.join(), more || p.more, flagText("omitted", omitted))
	})
	return body
}

// claimsOn asks the other nodes which sessions of a page have an agent connected to them. It waits
// for the network, so it must not be called inside InTurn or inSlices, where it would block other
// queries.
func (s *Queries) claimsOn(g *auth.Grant, list []listed) control.RemoteClaims {
	names := map[string][]string{}
	for _, l := range list {
		names[l.fleet.Name] = append(names[l.fleet.Name], l.Name)
	}
	return s.router.ClaimsElsewhere(g, names)
}

// lister builds the JSON descriptions of sessions from their buffers of recent events, as GET
// /sessions without since does. Where it can, it reuses those of the previous list in the same
// Queue, if the filter and capture level are the same and the buffer has not changed. The caller
// holds the Queue's mu.
type lister struct {
	Query
	s       *Queries
	pause   func() // lets other queries go first
	known   map[session.Info]listed
	read    *listCache
	entries []*stream.Entry // scratch, as is events
	events  []*aep.Event
}

func (s *Queries) newLister(queue *Queue, q Query, pause func()) *lister {
	r := &lister{Query: q, s: s, pause: pause}
	r.read = &listCache{view: q.Ceiling.String() + " " + q.Filter.Canonical(), sessions: map[session.Info]listed{}}
	r.read.bytes.Store(int64(len(r.read.view)))
	if last := queue.cache.Swap(r.read); last != nil && last.view == r.read.view {
		r.known = last.sessions
	}
	return r
}

// describe fills in a session's description. That means reading the session's whole buffer, so
// the result is cached for the Queue's next list. The cache key is the buffer's Info, which
// changes with each write.
func (r *lister) describe(l listed) listed {
	r.pause()
	if cached, ok := r.known[l.Info]; ok {
		r.read.put(cached)
		return cached
	}
	lender := session.NewLender()
	defer lender.Return() // the description is a copy
	r.entries = r.s.held(lender, r.entries, l.fleet, l.Name, r.Filter)
	if len(r.entries) > 0 {
		// Only the entries that the reader may see count as writes. Otherwise the order of
		// the list would reveal events that its grant hides.
		e := slices.MaxFunc(r.entries, func(a, b *stream.Entry) int { return cmp.Compare(a.Pos(), b.Pos()) })
		l.latest, l.written = max(l.latest, e.Pos()), r.s.store.CursorOf(e)
	}
	r.events = r.events[:0]
	for _, e := range r.entries {
		r.events = append(r.events, entry.EventOf(e))
	}
	var cacheable bool
	l.members, cacheable = l.fleet.Summaries.Describe(l.Name, r.events, r.Filter, r.Ceiling)
	// Cache the description only if nothing but a write to the buffer can change it. That is
	// not so for a session that is known only from OpenTelemetry, which becomes idle as time
	// passes.
	if l.Events > 0 && cacheable {
		r.read.put(l)
	}
	return l
}

// buffersOf returns those of a fleet's buffers that may have a matching event.
func (r *lister) buffersOf(f *hub.Fleet) []session.Info {
	all := f.Buffers.List()
	if names := r.Filter.Sessions(); len(names) == 1 {
		return slices.DeleteFunc(all, func(info session.Info) bool { return info.Name != names[0] })
	}
	if len(r.known) > len(all)/2 { // the previous list has read most of them
		return all
	}
	search := f.Buffers.Find(r.Filter.Candidates(), r.s.hub.Events.Next())
	if search == nil {
		return all
	}
	for !search.Done() {
		r.pause()
		search.Advance()
	}
	found := map[string]bool{}
	for _, name := range search.Sessions() {
		found[name] = true
	}
	return slices.DeleteFunc(all, func(info session.Info) bool { return !found[info.Name] })
}

// bufferedSessions lists the sessions that have a buffer or an open question.
func (r *lister) bufferedSessions() (list []listed) {
	for _, f := range r.Fleets {
		waiting := map[string]stream.Pos{}
		f.Summaries.Each(r.Filter, true, func(m summary.LastWrite) { waiting[m.Session] = m.Pos })
		r.pause()
		for _, info := range r.buffersOf(f) {
			list = append(list, listed{Info: info, fleet: f, latest: waiting[info.Name]})
			delete(waiting, info.Name)
		}
		for name, pos := range waiting {
			list = append(list, listed{Info: session.Info{Name: name, Written: pos}, fleet: f, latest: pos})
		}
	}
	return list
}

// choose sorts a list of sessions by their latest write, and returns those that may fit on a page.
// The result is in order of priority, which for a large page is round-robin by person (see
// byTurns). If the page turns out to be too large, the caller leaves out the last ones.
func (r *lister) choose(list []listed) (chosen []listed, more bool) {
	filtered := r.Grant.Filter != nil
	if filtered { // the order must not reveal hidden events
		for i, l := range list {
			list[i] = r.describe(l)
			list[i].Written = list[i].latest
		}
	}
	r.pause()
	slices.SortFunc(list, func(a, b listed) int { return cmp.Compare(b.Written, a.Written) })
	matches := func(i int) bool {
		r.pause()
		if !filtered {
			list[i] = r.describe(list[i])
		}
		return list[i].members != nil
	}
	p := page{limit: r.Count, askedBytes: r.Bytes}
	for i := range r.byTurns(list, matches) {
		if !p.add(list[i].members) {
			break
		}
		list[i].rank = i
		chosen = append(chosen, list[i])
	}
	return chosen, p.more
}

// plainPage builds a page for GET /sessions without since. chosen is in order of priority. It takes
// as many sessions as still fit once the details of their agents' connections are added, and then
// restores the order by latest write.
func plainPage(q Query, chosen []listed, remote control.RemoteClaims, pause func()) page {
	p, texts := page{limit: q.Count, askedBytes: q.Bytes}, map[int][]byte{}
	for _, l := range chosen {
		pause()
		text := l.text(q.Filter, q.Ceiling, remote)
		if !p.add(text) {
			break
		}
		texts[l.rank] = text
	}
	for i, rank := range slices.Sorted(maps.Keys(texts)) {
		p.items[i] = texts[rank]
	}
	return p
}

// omitsInMemory reports whether memory has a summary that the reader may see, but that a list
// without since leaves out because the session has no buffer (R3240).
func (r *lister) omitsInMemory(f *hub.Fleet) bool {
	for m := range f.Summaries.Matching(r.Filter, r.pause) {
		if !f.Buffers.HasEntries(m.Session) && !f.Summaries.HasQuestion(m.Session) {
			return true
		}
	}
	return false
}

// omitsCataloged reports whether the disk has a summary that the reader may see, but that GET
// /sessions without since leaves out because the session has no buffered events. That request must
// not fail when the disk does, and must not scan all stored summaries each time. So if their index
// cannot tell or the read fails, the result is true. It blocks.
func (s *Queries) omitsCataloged(q Query) bool {
	return slices.ContainsFunc(q.Fleets, func(f *hub.Fleet) bool {
		found, err := s.store.ReadCatalog(q.Grant.Fleet, derived.CatalogQuery{Fleet: f, Filter: q.Filter, Unbuffered: true, IndexedOnly: true})
		return err != nil || found.Cutoff != summary.Place{} // with a Count of 0, the first match sets it
	})
}
