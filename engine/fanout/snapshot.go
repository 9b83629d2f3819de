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
// Each mirror tests them all, unless a [Table] has made it. Shared, immutable.
type Snapshot struct {
	Entries []*stream.Entry
	blocks  []*tableBlock // nil without a Table
}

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

// build fills the page until it is full or has taken a step's work. It may stay empty.
func (p *page) build(s *Set, mi *Mirror, c *Coding) {
	b, k := new(Batch), s.seek(true, &mi.reader)
	p.next = mi.at
	for p.next < len(mi.Snapshot[0].Entries) && len(b.bytes) < s.pageBytes() && !k.spent() {
		p.next = k.readSnapshot(b, mi, p.next)
	}
	p.batch, p.size = b, len(b.bytes)
	if c.encodes(p.compressed) {
		p.batch = new(Batch)
		s.encode(p.batch, b, c, p.compressed)
	}
}

// readSnapshot appends the mirror's frames to b, from the entry at from until its block
// ends or the page is full. It returns the entry to go on with.
func (k *seeker) readSnapshot(b *Batch, mi *Mirror, from int) (next int) {
	snapshot := mi.Snapshot[0]
	base := from - from%stream.BlockEntries
	next = min(base+stream.BlockEntries, len(snapshot.Entries))
	entries := snapshot.Entries[base:next]
	var block *tableBlock
	if snapshot.blocks != nil {
		block = snapshot.blocks[base/stream.BlockEntries]
	}
	if block == nil || !k.selectIn(block, entries, from-base, len(snapshot.Entries)) {
		k.offsets = k.offsets[:0]
		for offset := from - base; offset < len(entries); offset++ {
			k.offsets = append(k.offsets, uint16(offset))
		}
	}
	rejected := 0
	for _, offset := range k.offsets {
		e := entries[offset]
		k.set.stats.Tested++
		if !mi.Selector.Match(e.Event) {
			rejected++
			continue
		}
		bytes := e.AppendFrame(b.bytes, mi.Form)
		b.appendOwn(bytes, Record{entry: e, size: uint32(len(bytes) - len(b.bytes))})
		if len(b.bytes) >= k.set.pageBytes() {
			next = base + int(offset) + 1
			break
		}
	}
	k.work += rejected // the page's size bounds the others
	if block != nil && rejected > 0 {
		block.rejected.Add(int64(rejected))
	}
	return next
}

// selectIn sets k.offsets to a mirror's candidates among a block's entries, unless no
// postings serve it. total is the length of the snapshot.
func (k *seeker) selectIn(block *tableBlock, entries []*stream.Entry, from, total int) (served bool) {
	if k.scans || (len(k.keys) == 0 && !k.loadKeys(total)) {
		return false
	}
	if block.buildIfDue(entries) {
		k.work += feedEntries
	}
	list := block.list.Load()
	return list != nil && k.lookUp(list, k.keys[0], from)
}
