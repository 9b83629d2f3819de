package listing

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// SessionsSince lists a page of the sessions that were written since a time.
func (s *Queries) SessionsSince(queue *Queue, q Query, millis int64) ([]byte, error) {
	defer queue.BeginList()()
	next := PageToken{cursor: cmp.Or(q.Resume.cursor, s.store.Head())}
	list := sinceList{count: q.Count + 1} // the last shows that there are more
	s.inSlices(queue, func(pause func()) {
		r := s.newLister(queue, q, pause)
		for _, f := range q.Fleets {
			r.addSince(&list, f, millis)
		}
		list.trim()
	})
	for _, f := range q.Fleets {
		found, err := s.store.ReadCatalog(q.Grant.Fleet, derived.CatalogQuery{
			Fleet: f, Filter: q.Filter, Before: q.Resume.at, Millis: millis, From: list.cutoff, Count: q.Count,
		})
		if err != nil {
			return nil, err
		}
		list.addCataloged(f, found)
	}
	p := newSincePage(q, s.store, s.claimsOn(q.Grant, list.sessions), list.sessions)
	if err := s.store.InSteps(q.Grant.Fleet, p.step); err != nil {
		return nil, err
	}
	next.at = p.last
	if !p.more && list.cutoff != (summary.Place{}) {
		p.more, next.at = true, list.cutoff
	}
	return fmt.Appendf(nil, `{"boot":%q,"sessions":[%s],"more":%t%s%s}`,
		s.store.Boot(), p.join(), p.more, flagText("incomplete", list.incomplete), next.members(p.more)), nil
}

// sinceList has the sessions that may be on a page, the latest first.
type sinceList struct {
	count      int
	sessions   []listed
	cutoff     summary.Place // unless it is zero, what was written before it is left to later pages
	incomplete bool          // summaries were dropped, or are damaged
}

// add sorts only when the list has doubled, so that each of many fleets does not cost a sort of
// the whole page. Call trim after the last.
func (list *sinceList) add(l listed) {
	list.sessions = append(list.sessions, l)
	if len(list.sessions) >= 2*list.count {
		list.trim()
	}
}

// trim restores the order and the count after additions.
func (list *sinceList) trim() {
	list.sessions = slices.DeleteFunc(list.sessions, func(l listed) bool { return l.place().Compare(list.cutoff) < 0 })
	slices.SortFunc(list.sessions, func(a, b listed) int { return b.place().Compare(a.place()) })
	if len(list.sessions) >= list.count {
		list.sessions = slices.Delete(list.sessions, list.count, len(list.sessions))
		list.cutoff = list.sessions[list.count-1].place()
	}
}

// addCataloged adds summaries from the catalog. They replace what a buffer says.
func (list *sinceList) addCataloged(f *hub.Fleet, found derived.Cataloged) {
	if found.Table == nil {
		return
	}
	list.incomplete = list.incomplete || found.Damaged
	if list.cutoff.Compare(found.Cutoff) < 0 {
		list.cutoff = found.Cutoff
	}
	list.sessions = slices.DeleteFunc(list.sessions, func(l listed) bool {
		_, replaced := found.Table.ExtentOf(l.Name)
		return replaced && l.fleet == f
	})
	found.Table.Each(new(aep.Filter), false, func(m summary.LastWrite) {
		l := listedOf(f, m)
		l.cataloged = found.Table
		list.sessions = append(list.sessions, l)
	})
	list.trim()
}

func listedOf(f *hub.Fleet, m summary.LastWrite) listed {
	return listed{Info: session.Info{Name: m.Session}, fleet: f, written: history.Cursor{Batch: m.At.Batch, Index: m.At.Index}}
}

// addSince adds to the list those of a fleet's sessions in memory that were written since the Unix
// time millis. It uses a session's summary if the reader's filter matches all of the session's
// events, and otherwise the matching events in the session's buffer (R846).
func (r *lister) addSince(list *sinceList, f *hub.Fleet, millis int64) {
	recent := r.s.store.Since(millis)
	isWanted := func(at summary.Place, millis int64) bool {
		return recent.Includes(at.Batch, millis) && (r.Resume.IsFirst() || at.Compare(r.Resume.at) < 0)
	}
	newest := summary.Newest{Count: list.count}
	for m := range f.Summaries.Matching(r.Filter, r.pause) {
		if isWanted(m.At, m.Millis) {
			newest.Add(m)
		}
	}
	added := map[string]bool{}
	for _, m := range newest.Sorted() {
		added[m.Session] = true
		list.add(listedOf(f, m))
	}
	for _, info := range r.buffersOf(f) {
		if _, hasSummary := f.Summaries.LastWriteOf(info.Name, r.Filter); hasSummary || added[info.Name] {
			continue
		}
		if l := r.describe(listed{Info: info, fleet: f}); l.members != nil && isWanted(l.place(), l.written.Time) {
			list.add(l)
		}
	}
	if batch, millis := f.Summaries.Forgotten(); batch != 0 && recent.Includes(batch, millis) {
		list.incomplete = true
	}
}
