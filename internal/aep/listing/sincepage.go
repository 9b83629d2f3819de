package listing

import (
	"context"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/control"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// maxAheadBytes bounds the session descriptions that are built before it is known whether they fit
// on the page. A description needs the session's last event, so reading one batch of events from
// disk describes all sessions whose last event is in it. The limit is twice what a page can hold,
// so a batch rarely has to be read again.
const maxAheadBytes = 2 * maxQueryBytes

// batchReader is the part of the store that a sincePage needs.
type batchReader interface {
	EventsIn(ctx context.Context, batch uint64, visit func(*history.Record)) error
	TableOf(f *hub.Fleet, session string) (*summary.Table, error)
}

// sincePage builds a page from a sorted list of sessions, in small steps that the store
// schedules. Each session is shown with its last event. sincePage first finds out which stored
// batches have those events, so that it decompresses each batch only once.
type sincePage struct {
	Query
	page
	store  batchReader
	remote control.RemoteClaims

	list       []listed                   // not yet looked at
	candidates []*candidate               // not yet on the page
	stored     map[storedPlace]*candidate // those whose last event only the history has
	exhausted  map[uint64]bool            // the batches that have nothing more for them
	aheadBytes int
	last       summary.Place // the write to the last session on the page
}

// candidate is a session that may be on the page.
type candidate struct {
	listed
	description summary.Description // unless members is set
	buffered    *aep.Event          // its last event, or nil
}

type storedPlace struct {
	fleet, session string // the log may just have been replaced
	at             summary.Place
}

func newSincePage(q Query, store batchReader, remote control.RemoteClaims, list []listed) *sincePage {
	return &sincePage{
		Query: q, page: page{limit: q.Count, askedBytes: q.Bytes}, store: store, remote: remote, list: list,
		stored: map[storedPlace]*candidate{}, exhausted: map[uint64]bool{},
	}
}

// step looks at one session of the list, or else puts one on the page.
func (p *sincePage) step(ctx context.Context) (more bool, err error) {
	if len(p.list) > 0 {
		err = p.consider(p.list[0])
		p.list = p.list[1:]
		return true, err
	}
	if len(p.candidates) == 0 {
		return false, nil
	}
	c := p.candidates[0]
	p.candidates = p.candidates[1:]
	if c.members == nil && c.buffered == nil {
		err = p.readBatchOf(ctx, c)
	}
	if c.members == nil {
		p.describe(c, c.buffered)
	}
	if p.add(c.text(p.Filter, p.Ceiling, p.remote)) {
		p.last = c.place()
	}
	return !p.more, err
}

// consider makes a session a candidate, unless its summary has gone.
func (p *sincePage) consider(l listed) (err error) {
	c := &candidate{listed: l}
	if l.members == nil {
		var ok bool
		c.description, ok = l.table().Description(l.Name, p.Filter)
		if !ok { // it may have left memory meanwhile
			c.cataloged, err = p.store.TableOf(l.fleet, l.Name)
			c.description, ok = c.table().Description(l.Name, p.Filter)
		}
		if !ok {
			return err
		}
		if e := l.fleet.Buffers.Entry(l.Name, c.description.Position); e != nil {
			c.buffered = entry.EventOf(e)
		} else {
			p.stored[storedPlace{l.fleet.Name, l.Name, c.description.Last}] = c
		}
	}
	p.candidates = append(p.candidates, c)
	return nil
}

// readBatchOf describes the candidates whose last event is in the same batch as first's.
func (p *sincePage) readBatchOf(ctx context.Context, first *candidate) error {
	batch := first.description.Last.Batch
	if p.exhausted[batch] {
		return nil
	}
	p.exhausted[batch] = true
	var scanner aep.Scanner
	return p.store.EventsIn(ctx, batch, func(r *history.Record) {
		c := p.stored[storedPlace{r.Fleet, r.Session, summary.PlaceOf(r.After)}]
		switch {
		case c == nil || c.members != nil:
		case c != first && p.aheadBytes > maxAheadBytes:
			p.exhausted[batch] = false
		default:
			last, _ := entry.ParseRecord(&scanner, r) // nil after an error
			p.describe(c, last)
			p.aheadBytes += len(c.members)
		}
	})
}

// describe sets a candidate's members. last may be nil.
func (p *sincePage) describe(c *candidate, last *aep.Event) {
	if last != nil && !p.Filter.Match(last) { // it may be older than the summary
		last = nil
	}
	c.members = c.description.Text(last, p.Ceiling)
}
