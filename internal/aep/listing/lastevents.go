package listing

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// LastEvents returns the body of GET /sessions/events: a page of a session's latest events. If
// several fleets have a session of that name, the events come from the first fleet that has a
// matching one, and the body names the other fleets (R671). kept is nil, or one more event of
// the session in the fleet keptIn.
func (s *Queries) LastEvents(queue *Queue, name string, q Query, keptIn *hub.Fleet, kept *aep.Event) ([]byte, error) {
	queue.reading.Lock()
	defer queue.reading.Unlock()
	next := PageToken{cursor: cmp.Or(q.Resume.cursor, s.store.Head())}
	var found eventPage
	var members string
	var others []string
	for _, f := range q.Fleets {
		if !q.Resume.IsFirst() && f.Name != q.Resume.fleet {
			continue
		}
		p := eventPage{Query: q, upTo: next.cursor}
		if len(found.events) > 0 {
			p.Count = 1
		}
		table, err := s.store.TableOf(f, name)
		if err == nil {
			err = s.collect(queue, &p, f, table, name)
		}
		if err != nil {
			return nil, err
		}
		if kept != nil && f == keptIn && p.Filter.Match(kept) {
			p.add(kept, p.upTo)
		}
		switch {
		case len(p.events) == 0:
		case len(found.events) == 0:
			found = p
			members = fleetText(f)
			next.fleet = f.Name
			if !p.more && table.BeganBefore(name, q.Filter, p.events[len(p.events)-1].Sequence) {
				members += `,"incomplete":true`
			}
		default:
			others = append(others, strconv.Quote(f.Name))
		}
	}
	if others != nil {
		members += `,"other_fleets":[` + strings.Join(others, ",") + "]"
	}
	at := summary.BeforeAll
	if n := len(found.events); n > 0 {
		at = found.events[0].Sequence
		next.below = found.events[n-1].eventKey
		next.at.Batch = found.restBatch
	}
	return fmt.Appendf(nil, `{"boot":%q,"events":[%s],"position":%s,"more":%t%s%s}`,
		s.store.Boot(), found.join(), summary.PositionText(name, at), found.more, members, next.members(found.more)), nil
}

// collect fills a page with a session's events, from both its buffer in memory and the history on
// disk. It needs the buffer too, because that may have events which the history has already
// trimmed.
func (s *Queries) collect(queue *Queue, p *eventPage, f *hub.Fleet, table *summary.Table, name string) error {
	head := s.store.Head()
	// After a restore, or a restart without a history, the page token's cursor refers to
	// another log. Only its sequence numbers are still meaningful.
	sameLog := p.upTo.Log == head.Log
	if !sameLog {
		p.upTo = head
	}
	s.InTurn(queue, func() {
		lender := session.NewLender()
		defer lender.Return()
		for _, e := range slices.Backward(s.held(lender, nil, f, name, p.Filter)) {
			queue.turn.Yield()
			p.add(entry.EventOf(e), s.store.CursorOf(e))
		}
		for i := range p.events { // a borrowed text would keep its whole block alive
			p.events[i].text = slices.Clone(p.events[i].text)
		}
	})
	high := p.upTo.Batch
	if !p.Resume.IsFirst() && sameLog {
		high = p.Resume.at.Batch
	}
	rest, err := s.store.StoredEvents(store.StoredEvents{
		Turn: p.Grant.Fleet, Fleet: f, Session: name, Table: table, High: high,
		Visit: func(ev *aep.Event, after history.Cursor) bool {
			if !p.Filter.Match(ev) {
				return false
			}
			p.add(ev, after)
			return true
		},
		Enough: func(below stream.Sequence) bool { return p.more && !p.events[len(p.events)-1].Less(below) },
	})
	p.restBatch = max(p.restBatch, rest)
	return err
}

// eventKey orders the events of a session. Events with equal keys are duplicates.
type eventKey struct {
	stream.Sequence
	id uint64 // a hash of source and id that is the same on every node
}

func keyOf(ev *aep.Event) eventKey {
	h := fnv.New64a()
	_, _ = h.Write([]byte(ev.Source() + "\xff" + ev.ID()))
	return eventKey{summary.PositionOf(ev), h.Sum64()}
}

func (k eventKey) compare(o eventKey) int {
	return cmp.Or(k.Compare(o.Sequence), cmp.Compare(k.id, o.id))
}

// eventPage collects a page of events. It is given events in any order, and keeps those with
// the highest sequence that fit within the query's limits on count and size.
type eventPage struct {
	Query
	upTo history.Cursor // later events are left to the stream

	events []pagedEvent // the highest first
	size   int
	// If more is set, rest is the highest event that did not fit, and every event that did not
	// fit is in restBatch or an earlier batch.
	more      bool
	rest      eventKey
	restBatch uint64
}

type pagedEvent struct {
	eventKey
	at   summary.Place
	text []byte
}

// add takes an event that matches the filter. Of duplicates, the first stored stays.
func (p *eventPage) add(ev *aep.Event, after history.Cursor) {
	e := pagedEvent{eventKey: keyOf(ev), at: summary.PlaceOf(after)}
	if p.upTo.Before(after) || (!p.Resume.IsFirst() && e.compare(p.Resume.below) >= 0) {
		return
	}
	if p.more && e.compare(p.rest) <= 0 {
		p.restBatch = max(p.restBatch, e.at.Batch)
		return
	}
	i, duplicate := slices.BinarySearchFunc(p.events, e, func(a, b pagedEvent) int { return b.compare(a.eventKey) })
	if duplicate && e.at.Compare(p.events[i].at) >= 0 {
		return
	}
	e.text = summary.TextAt(ev, p.Ceiling)
	p.size += len(e.text)
	if duplicate {
		p.size -= len(p.events[i].text)
		p.events[i] = e
	} else {
		p.events = slices.Insert(p.events, i, e)
	}
	for n := len(p.events); n > p.Count || (n > 1 && p.size > byteLimit(p.Bytes)); n-- {
		out := p.events[n-1]
		p.events, p.size = slices.Delete(p.events, n-1, n), p.size-len(out.text)
		p.more = true
		p.rest = out.eventKey
		p.restBatch = max(p.restBatch, out.at.Batch)
	}
}

// join returns the events as the elements of a JSON array, the oldest first.
func (p *eventPage) join() []byte {
	slices.SortFunc(p.events, func(a, b pagedEvent) int { return cmp.Or(a.Compare(b.Sequence), a.at.Compare(b.at)) })
	b := make([]byte, 0, p.size+len(p.events))
	for i, e := range p.events {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, e.text...)
	}
	return b
}
