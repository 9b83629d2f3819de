package history

import (
	"context"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
)

const (
	// pageBytes is about how many packed bytes one call of Reader.Read reads directly. They
	// unpack to two or three times as much.
	pageBytes = 64 << 10
	// pageReads bounds its calls of Log.Read, each of which may return one batch.
	pageReads = 64
	// pageTests is about how many events it passes to its visitor.
	pageTests = 4096
)

// page is one call of Reader.Read. This file finds its blocks, and pass.go reads them.
type page struct {
	*Reader
	ctx     context.Context
	visitor Visitor
	head    Cursor
	applied uint64
	erased  Erasures
	began   time.Time

	bytes, reads, tests int
	lookups             int
	checkedTrims        bool
	usedCache           bool
	ended               bool // before the end of the log

	*scratch
}

// scratch is a page's memory. Readers that allocate it keep the collector busy, which delays
// live delivery.
type scratch struct {
	unpacker unpacker
	direct   block
	offsets  []uint16
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// step passes the next block, or what one read of the log returns.
func (p *page) step() error {
	b, t, err := p.cached(p.next)
	if err != nil {
		return err
	}
	if b != nil {
		p.usedCache, p.shares = true, true
		p.directBytes = 0
		p.pass(b, t)
		return nil
	}
	if p.usedCache && p.enough != nil && p.enough(p.at) {
		p.ended = true
		return nil
	}
	to := p.applied
	if p.hashes != nil && p.at.Kind != AtTime {
		batch, known := p.j.index.next(p.hashes, p.next)
		switch {
		case !known || p.j.index.dropped(p.fleets...) >= p.next:
		case batch == 0 || batch > p.applied:
			p.next = p.applied + 1
			return nil
		case batch > p.next && p.j.cache.covers(batch):
			p.next = batch
			return nil
		default:
			p.next, to = batch, batch
		}
	}
	if p.stageEnd != 0 && p.next >= p.stageEnd { // those behind it come first
		p.ended = true
		return nil
	}
	return p.passDirectly(to)
}

// cached returns the block of the cache that covers a number, or nil.
func (p *page) cached(number uint64) (*block, trims, error) {
	for {
		b, t, loading := p.j.cache.find(number, p.began)
		switch {
		case loading != nil:
			select {
			case <-loading:
			case <-p.ctx.Done():
				return nil, t, p.ctx.Err()
			}
		case b == nil || b.next > p.applied+1: // no cursor may pass the page's head
			return nil, t, nil
		case p.checkedTrims:
			return b, t, nil
		default:
			p.checkedTrims = true
			if err := p.j.checkTrims(p.ctx, p.applied); err != nil {
				return nil, t, err
			}
		}
	}
}

// skipsOtherFleets is false while the reader looks for a time: any fleet's batch may show where that begins.
func (p *page) skipsOtherFleets() bool { return len(p.fleets) > 0 && p.at.Kind != AtTime }

// passDirectly reads batches up to a number for this reader alone, and does not parse them.
func (p *page) passDirectly(to uint64) error {
	r := p.rangeOf(p.next)
	read := p.j.cfg.Log.Read
	if p.skipsOtherFleets() {
		read = readOfFleets(p.j.cfg.Log, p.fleets)
	}
	slice, err := p.read(read, r, p.next, min(to, r.next-1), pageBytes-p.bytes)
	if err != nil {
		return err
	}
	for _, stored := range slice.Batches {
		b := &p.direct
		*b = block{from: stored.Number, next: stored.Number + 1, batches: b.batches[:0], records: b.records[:0]}
		if err := b.add(stored, p.head.Log, p.unpacker.unpack); err != nil {
			return err
		}
		b.link()
		p.pass(b, slice.trims())
		if p.ended {
			return nil
		}
	}
	p.pass(&block{from: slice.Next, next: slice.Next}, slice.trims())
	return nil
}

func (p *page) rangeOf(number uint64) blockRange {
	return p.j.index.rangeOf(number, p.applied, p.j.cache.blockTextBytes())
}

// read reads batches directly from the log, within the range r. It adds the cost to the demand
// for that range, and loads the range into the cache once the demand is high enough. One reader
// adds at most the cost of reading the range once, so a lone reader never causes a load.
func (p *page) read(read readFunc, r blockRange, from, to uint64, maxBytes int) (Slice, error) {
	slice, err := p.j.readWith(p.ctx, read, from, to, maxBytes)
	if err != nil {
		return slice, err
	}
	p.j.counts.batches.Add(int64(len(slice.Batches)))
	p.reads++
	cost := readCostBytes
	for _, b := range slice.Batches {
		p.bytes += b.bytes()
		cost += b.unpackedBytes()
	}
	p.directBytes += cost
	if p.demandFrom != r.from {
		p.demandFrom, p.demand = r.from, 0
	}
	cost = max(min(cost, r.cost()-p.demand), 0)
	p.demand += cost
	if e, next := p.j.cache.want(r, from, cost, p.turn); e != nil {
		p.reads = pageReads // that is enough for one job
		err = p.j.load(p.ctx, e, next)
	}
	return slice, err
}

// unpackedBytes leaves out the parts that are damaged.
func (b Batch) unpackedBytes() (bytes int) {
	for _, part := range b.Parts {
		if n, err := s2.DecodedLen(part[min(headerBytes, len(part)):]); err == nil {
			bytes += n
		}
	}
	return bytes
}

// firstBatch is a batchFinder that uses the cache.
func (p *page) firstBatch(from, to uint64) (Cursor, trims, error) {
	if t, _ := p.j.cache.knownTrims(); to < max(t.first, from) { // a trim is for good
		return Cursor{}, t, nil
	}
	if from < to {
		return p.j.firstBatch(p.ctx, from, to)
	}
	b, t, err := p.cached(to)
	if err != nil {
		return Cursor{}, t, err
	}
	if b == nil {
		slice, err := p.read(p.j.cfg.Log.Read, p.rangeOf(to), to, to, 1)
		return slice.firstEnd(), slice.trims(), err
	}
	if i := b.search(to); i < len(b.batches) && b.batches[i].end.Batch == to {
		return b.batches[i].end, t, nil
	}
	return Cursor{}, t, nil
}
