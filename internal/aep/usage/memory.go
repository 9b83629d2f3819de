package usage

import (
	"time"
	"unsafe"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Estimated sizes, each with its place in a map.
const (
	dayBytes       = 168
	pageSliceBytes = 24 // a page's place in the list of its day
	storedDayBytes = 96 // with its first page's place
	// sharedDayBytes is for a day's entries in FleetTotals.inBucket, and in the two lists of the
	// bucket's items that packages derived and cluster keep.
	sharedDayBytes   = 350
	openDayBytes     = 4 << 10 // the empty indexes of a table and its outline
	receiptBytes     = int(unsafe.Sizeof(receipt{})) + 40
	receiptPageBytes = 256
)

// chargedDayBytes is what R3022 charges for a day beside its data. It is no estimate: raising it
// would refuse usage that fits a limit today.
const chargedDayBytes = 256

// receiptGrowth is about how many times larger a receipt is in memory than in its stored form.
const receiptGrowth = 3

// Memory is the size of some totals in bytes.
type Memory struct {
	Heap    int64 // an estimate of what they take
	Charged int64 // what counts when a fleet is held back (R4481)
}

func (m *Memory) addDay(d *day) {
	m.Heap += d.heapBytes()
	m.Charged += chargedDayBytes + d.bytes() + d.indexBytes()
}

// Memory measures the fleet's totals: the days, the receipts and the recent updates.
func (b *FleetTotals) Memory() (m Memory) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.resized {
		for _, d := range b.days { // not b.measure, which would clear the flag that Fit relies on
			m.addDay(d)
		}
	} else {
		m = b.size.memory
	}
	rest := b.receipts.bytes() + int64(cap(b.recent.updates))*int64(unsafe.Sizeof(update{}))
	m.Charged += rest
	m.Heap += rest + int64(len(b.stored)*storedDayBytes+len(b.inBucket)*sharedDayBytes)
	return m
}

// SizeOf measures the totals among a checkpoint's items, without the days that have expired.
func (s *NodeTotals) SizeOf(items []history.Item) (size history.UsageSize) {
	first := s.FirstDay()
	for _, it := range items {
		date, number, isOfDay := parseDayKey(it.ItemKey)
		switch {
		case isOfDay && date >= first:
			size.DayBytes += int64(len(it.Data))
			if number < 0 {
				size.Days++
			}
		case !isOfDay && it.Kind == history.ItemTotals:
			size.ReceiptBytes += int64(len(it.Data))
		}
	}
	return size
}

// ChargeFor estimates [Memory.Charged] for totals that are still to be loaded.
func ChargeFor(stored history.UsageSize) int64 {
	return stored.Days*chargedDayBytes + stored.DayBytes + stored.ReceiptBytes*receiptGrowth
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

// heapBytes estimates all of the day's memory. Unlike d.bytes, it includes what the allocator
// rounds up, and the overhead that reducing the day's detail would not free.
func (d *day) heapBytes() int64 {
	n := dayBytes + cap(d.outline) + cap(d.pages)*pageSliceBytes
	for _, data := range d.pages {
		n += cap(data)
	}
	if d.open == nil {
		return int64(n)
	}
	return int64(n) + d.open.bytes() + d.indexBytes()
}

// indexBytes estimates what an open day takes beside its table's lines and names.
func (d *day) indexBytes() int64 {
	if d.open == nil {
		return 0
	}
	return openDayBytes + int64(len(d.open.outline.lines))*(openLineBytes+openNameBytes)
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
