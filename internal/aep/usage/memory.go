package usage

import (
	"time"
	"unsafe"
)

// Estimated sizes, each with its place in a map.
const (
	dayBytes         = 256
	openDayBytes     = 4 << 10 // the empty indexes of a table and its outline
	receiptBytes     = int(unsafe.Sizeof(receipt{})) + 40
	receiptPageBytes = 256
)

// Bytes estimates all memory of the book: its days, receipts and latest postings.
func (b *FleetTotals) Bytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := b.receipts.bytes() + int64(cap(b.recent.updates))*int64(unsafe.Sizeof(update{}))
	if !b.resized {
		return n + b.size.heapBytes
	}
	for _, d := range b.days { // only Fit may measure, since it must see that the book has changed
		n += d.heapBytes()
	}
	return n
}

// ClosePastDay packs the latest day if it is over. Otherwise that takes an event of a later
// day, which a fleet that is held back cannot send. Never call it on a loop.
func (b *FleetTotals) ClosePastDay(now time.Time) {
	b.mu.Lock()
	date := b.latestLocked()
	d := b.days[date]
	isDue := d != nil && d.open != nil && date < DayOf(now.UnixMilli())
	b.mu.Unlock()
	if !isDue {
		return
	}
	b.packPages()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.days[date] == d {
		b.days[date] = d.packed()
		b.resized = true
	}
}

// heapBytes adds to bytes what folding a day would not free.
func (d *day) heapBytes() int64 {
	n := dayBytes + d.bytes()
	if d.open != nil {
		n += openDayBytes + int64(len(d.open.outline.lines))*(openLineBytes+openNameBytes)
	}
	return n
}

func (rs *receipts) bytes() int64 {
	if rs.measured != 0 {
		return rs.measured
	}
	for _, p := range rs.pages {
		rs.measured += receiptPageBytes
		for _, r := range p.bySession {
			rs.measured += int64(receiptBytes + cap(r.runs)*int(unsafe.Sizeof(openRun{})))
		}
	}
	return rs.measured
}
