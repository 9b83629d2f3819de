package listing

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/share"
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
	archived     *summary.Table // has its summary, if the fleet's table does not
	members      []byte         // nil if no event matches
	latest       stream.Pos     // of the matching events
	written      history.Cursor // the same, as a cursor; its Batch, Index and Time count
}

func (l listed) table() *summary.Table { return cmp.Or(l.archived, l.fleet.Summaries) }

// text adds what changes without an event.
func (l listed) text(filter *aep.Filter, ceiling aep.Ceiling, remote control.RemoteClaims) []byte {
	return l.table().Listed(l.Name, l.members, filter, ceiling, remote.ClaimOn(l.fleet, l.Name))
}

// PlainSessions returns the body of GET /sessions without since, or nil at shutdown.
func (s *Queries) PlainSessions(ln *Lane, q Query) (body []byte) {
	remote := s.claimsFor(ln, q.Grant)
	s.InTurn(ln, func() { body = s.bufferedSessions(s.newLister(ln, q), remote) })
	return body
}

// claimsFor asks the other nodes. Only the queries of the same lane wait with it.
func (s *Queries) claimsFor(ln *Lane, g *auth.Grant) control.RemoteClaims {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	return s.router.ClaimsElsewhere(g)
}

// lister describes sessions as plain /sessions does. It reads only the buffers that
// have changed since the lane's previous list. It needs the lane's mu.
type lister struct {
	Query
	s       *Queries
	turn    *share.Turn
	known   map[session.Info]listed
	read    *listCache
	entries []*stream.Entry // scratch, as is events
	events  []*aep.Event
}

func (s *Queries) newLister(ln *Lane, q Query) *lister {
	r := &lister{Query: q, s: s, turn: ln.turn}
	r.read = &listCache{view: q.Ceiling.String() + " " + q.Filter.Canonical(), sessions: map[session.Info]listed{}}
	r.read.bytes.Store(int64(len(r.read.view)))
	if last := ln.cache.Swap(r.read); last != nil && last.view == r.read.view {
		r.known = last.sessions
	}
	return r
}

// describe completes a listing. That reads the session's whole buffer, so the result is
// kept for the lane's next list. The key is the buffer's Info, which changes with each
// write.
func (r *lister) describe(l listed) listed {
	r.turn.Yield()
	if cached, ok := r.known[l.Info]; ok {
		r.read.put(cached)
		return cached
	}
	r.entries = r.s.held(r.entries, l.fleet, l.Name, r.Filter)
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
	// Keep it only if nothing but a write to its buffer can change it. A session that only
	// reports turns idle by time alone.
	if l.Events > 0 && cacheable {
		r.read.put(l)
	}
	return l
}

// bufferedSessions lists the sessions that have a buffer or an open question.
func (s *Queries) bufferedSessions(r *lister, remote control.RemoteClaims) []byte {
	var list []listed
	for _, f := range r.Fleets {
		waiting := map[string]stream.Pos{}
		f.Summaries.Each(r.Filter, true, func(m summary.LastWrite) { waiting[m.Session] = m.Pos })
		r.turn.Yield()
		for _, info := range f.Buffers.List() {
			list = append(list, listed{Info: info, fleet: f, latest: waiting[info.Name]})
			delete(waiting, info.Name)
		}
		for name, pos := range waiting {
			list = append(list, listed{Info: session.Info{Name: name, Written: pos}, fleet: f, latest: pos})
		}
	}
	filtered := r.Grant.Filter != nil
	if filtered { // the order must not reveal hidden events
		for i, l := range list {
			list[i] = r.describe(l)
			list[i].Written = list[i].latest
		}
	}
	r.turn.Yield()
	slices.SortFunc(list, func(a, b listed) int { return cmp.Compare(b.Written, a.Written) })
	matches := func(i int) bool {
		r.turn.Yield()
		if !filtered {
			list[i] = r.describe(list[i])
		}
		return list[i].members != nil
	}
	p, texts := page{limit: r.Count}, make([][]byte, len(list))
	for i := range r.byTurns(list, matches) {
		text := list[i].text(r.Filter, r.Ceiling, remote)
		if !p.add(text) {
			break
		}
		texts[i] = text
	}
	p.items = slices.DeleteFunc(texts, func(text []byte) bool { return text == nil }) // in the list's order
	return fmt.Appendf(nil, `{"boot":%q,"sessions":[%s],"more":%t}`, s.store.Boot(), p.join(), p.more)
}

// SessionsSince lists a page of the sessions that were written since a time.
func (s *Queries) SessionsSince(ln *Lane, q Query, millis int64) ([]byte, error) {
	ln.reading.Lock()
	defer ln.reading.Unlock()
	remote, next := s.claimsFor(ln, q.Grant), PageToken{cursor: cmp.Or(q.Resume.cursor, s.store.Head())}
	var list []listed
	var members string
	s.InTurn(ln, func() {
		r := s.newLister(ln, q)
		for _, f := range q.Fleets {
			var complete bool
			if list, complete = r.appendSince(list, f, millis); !complete {
				members = `,"incomplete":true`
			}
		}
	})
	var cutoff summary.Place
	for _, f := range q.Fleets {
		found, err := s.store.ReadArchive(q.Grant.Fleet, derived.ArchiveQuery{
			Fleet: f, Filter: q.Filter, Before: q.Resume.at, Millis: millis, Count: q.Count,
		})
		if err != nil {
			return nil, err
		}
		if found.Damaged {
			members = `,"incomplete":true`
		}
		if cutoff.Compare(found.Cutoff) < 0 {
			cutoff = found.Cutoff
		}
		list = withArchived(list, f, found.Table)
	}
	slices.SortFunc(list, func(a, b listed) int { return summary.PlaceOf(b.written).Compare(summary.PlaceOf(a.written)) })
	if end := slices.IndexFunc(list, func(l listed) bool { return summary.PlaceOf(l.written).Compare(cutoff) < 0 }); end >= 0 {
		list = list[:end]
	}
	p := newSincePage(q, s.store, remote, list)
	if err := s.store.InSteps(q.Grant.Fleet, p.step); err != nil {
		return nil, err
	}
	next.at = p.last
	if !p.more && cutoff != (summary.Place{}) {
		p.more, next.at = true, cutoff
	}
	return fmt.Appendf(nil, `{"boot":%q,"sessions":[%s],"more":%t%s%s}`, s.store.Boot(), p.join(), p.more, members, next.members(p.more)), nil
}

// withArchived adds the summaries of a scratch table, which may be nil, to a list. They
// replace what a buffer says.
func withArchived(list []listed, f *hub.Fleet, archived *summary.Table) []listed {
	if archived == nil {
		return list
	}
	list = slices.DeleteFunc(list, func(l listed) bool {
		_, replaced := archived.ExtentOf(l.Name)
		return replaced && l.fleet == f
	})
	archived.Each(new(aep.Filter), false, func(m summary.LastWrite) {
		l := listedOf(f, m)
		l.archived = archived
		list = append(list, l)
	})
	return list
}

func listedOf(f *hub.Fleet, m summary.LastWrite) listed {
	return listed{Info: session.Info{Name: m.Session}, fleet: f, written: history.Cursor{Batch: m.At.Batch, Index: m.At.Index}}
}

// appendSince appends a fleet's sessions that belong on this page or a later one, and
// reports whether it has all the summaries since then. Only the listings that come
// from a buffer are complete.
func (r *lister) appendSince(list []listed, f *hub.Fleet, millis int64) (_ []listed, complete bool) {
	add := func(l listed) {
		if r.Resume.IsFirst() || summary.PlaceOf(l.written).Compare(r.Resume.at) < 0 {
			list = append(list, l)
		}
	}
	recent := r.s.store.Since(millis)
	unlisted := map[string]session.Info{}
	for _, info := range f.Buffers.List() {
		unlisted[info.Name] = info
	}
	r.turn.Yield()
	forgottenBatch, forgottenMillis := f.Summaries.Each(r.Filter, false, func(m summary.LastWrite) {
		delete(unlisted, m.Session)
		if recent.Includes(m.At.Batch, m.Millis) {
			add(listedOf(f, m))
		}
	})
	for _, info := range unlisted {
		if l := r.describe(listed{Info: info, fleet: f}); l.members != nil && recent.Includes(l.written.Batch, l.written.Time) {
			add(l)
		}
	}
	return list, forgottenBatch == 0 || !recent.Includes(forgottenBatch, forgottenMillis)
}
