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

// Bytes estimates the memory of the fleet's totals: the days, the receipts and the recent
// updates.
func (b *FleetTotals) Bytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := b.receipts.bytes() + int64(cap(b.recent.updates))*int64(unsafe.Sizeof(update{}))
	if !b.resized {
		return n + b.size.heapBytes
	}
	for _, d := range b.days { // not b.measure, which would clear the flag that Fit relies on
		n += d.heapBytes()
	}
	return n
}

// ClosePastDay encodes the latest day's totals and frees the table in which they were being
// updated, if that day is over. Otherwise this happens only when an event of a later day arrives,
// and a fleet whose events are being refused because its totals take too much memory cannot send
// one. Never call it on an event loop.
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

// heapBytes estimates all of the day's memory: d.bytes, plus the overhead that reducing the
// day's detail would not free.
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
