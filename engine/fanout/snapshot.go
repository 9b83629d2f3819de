package fanout

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// A loop keeps up to keptPageBytes of pages, for up to keptPageTime.
	keptPageBytes = 16 << 20
	keptPageTime  = 2 * time.Second
	pageOverhead  = 512 // its batch and its place in the table
)

// Snapshot is a state, or a part of one, as entries that need not be in the log.
// Shared, immutable.
type Snapshot struct{ Entries []*stream.Entry }

// page is the frames that a run of a snapshot's entries has for equal mirrors.
type page struct {
	batch      *Batch
	next       int // the entry after the run
	size       int // before encoding
	readers    int
	compressed bool
}

type pageKey struct {
	snapshot *Snapshot
	first    int
	selector string
	form     stream.Form
	coding   uint16
}

// pages holds a loop's latest pages. A member needs none of them: it keeps only its
// place in the snapshot, so a stalled one costs little.
type pages struct {
	byKey  map[pageKey]*page
	bytes  int
	expiry loop.Timer
}

func (t *pages) clear() { t.byKey, t.bytes = nil, 0 }

// pageBytes ends a page. A member's events wait behind one page at most, and
// compressing it takes about half a turn (FANOUT-2).
func (s *Set) pageBytes() int { return min(s.limits.WindowBytes, unitBytes) }

// sendPage sends the next page of the mirror's snapshot.
func (m *Member) sendPage(mi *Mirror) {
	p := m.pageOf(mi)
	mi.bytes += int64(p.size)
	if mi.at = p.next; mi.at == len(mi.Snapshot[0].Entries) {
		mi.Snapshot, mi.at = mi.Snapshot[1:], 0
	}
	if p.size > 0 {
		m.set.count(p.batch)
		m.out.writeBatch(p.batch)
	}
}

// pageOf returns the mirror's next page. It is built for its first reader, and again
// when it has had enough readers to pay for compression.
func (m *Member) pageOf(mi *Mirror) *page {
	s, t := m.set, &m.set.pages
	key := pageKey{mi.Snapshot[0], mi.at, mi.Selector.Canonical(), mi.Form, m.out.coding}
	p := t.byKey[key]
	if p == nil {
		p = new(page)
	}
	p.readers++
	compress := m.coding().pays(p.readers)
	if p.batch != nil && compress == p.compressed {
		return p
	}
	p.compressed = compress
	p.build(s, mi, m.coding())
	size := pageOverhead + len(key.selector) + cap(p.batch.bytes)
	if t.bytes+size > keptPageBytes {
		t.clear()
	}
	if t.byKey == nil {
		t.byKey = make(map[pageKey]*page)
		s.lp.Schedule(&t.expiry, s.lp.Now().Add(keptPageTime))
	}
	t.byKey[key] = p
	t.bytes += size
	return p
}

func (p *page) build(s *Set, mi *Mirror, c *Coding) {
	b, entries := new(Batch), mi.Snapshot[0].Entries
	end := min(len(entries), mi.at+stepEntries)
	for p.next = mi.at; p.next < end && len(b.bytes) < s.pageBytes(); p.next++ {
		if e := entries[p.next]; mi.Selector.Match(e.Event) {
			bytes := e.AppendFrame(b.bytes, mi.Form)
			b.appendOwn(bytes, Record{entry: e, size: uint32(len(bytes) - len(b.bytes))})
		}
	}
	p.batch, p.size = b, len(b.bytes)
	if c.encodes(p.compressed) {
		p.batch = new(Batch)
		s.encode(p.batch, b, c, p.compressed)
	}
}
