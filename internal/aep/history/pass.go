package history

import "sort"

// pass moves the reader through a block, until the page is full. It handles each run of intact
// batches in one step, so a block with nothing for the reader costs only one lookup in the
// block's inverted index.
func (p *page) pass(b *block, t trims) {
	var chosen candidates
	for !p.ended && p.next < b.next {
		i := b.search(p.next)
		if i == len(b.batches) {
			p.passAbsent(t, b.next)
			p.next = max(p.next, b.next)
			return
		}
		batch := &b.batches[i]
		p.passAbsent(t, batch.end.Batch)
		if batch.end.Batch < p.next {
			continue
		}
		end := batch.end
		if end.Check == 0 { // it has no readable time
			end.Time = p.at.Time
		}
		runEnd := batch.nextDamaged
		if p.stopsAtHoles(t) {
			runEnd = min(runEnd, batch.nextHole)
		}
		if p.at.Kind == AtTime {
			if !p.found(end) {
				// Of the batches that are too early, only the last says whether any was missed.
				p.next = max(end.Batch+1, b.batches[max(min(b.searchTime(p.at.Time), runEnd)-1, i)].end.Batch)
				continue
			}
			runEnd = i + 1 // from here on, losses count whatever their time
		}
		if batch.gap != "" {
			p.gap(batch.gap, end)
			p.next = end.Batch + 1
			continue
		}
		p.passRun(b, i, runEnd, &chosen)
	}
}

// candidates are the records of a block that a reader has yet to test.
type candidates struct {
	selected bool
	served   bool     // otherwise all records are candidates
	offsets  []uint16 // ascending
}

// next returns the index of the first candidate from an index on, or else end.
func (c *candidates) next(from, end int) int {
	if !c.served {
		return from
	}
	for len(c.offsets) > 0 && int(c.offsets[0]) < from {
		c.offsets = c.offsets[1:]
	}
	if len(c.offsets) == 0 {
		return end
	}
	return int(c.offsets[0])
}

// passRun visits what is left of the intact batches with first <= index < limit.
func (p *page) passRun(b *block, first, limit int, chosen *candidates) {
	from, end := b.recordsBefore(first), b.recordsBefore(limit)
	if p.at.Batch == b.batches[first].end.Batch {
		run := b.records[from:end]
		from += sort.Search(len(run), func(i int) bool { return p.at.Before(run[i].After) })
	}
	if !chosen.selected && b.postings != nil {
		p.lookups++
		p.offsets, chosen.served = b.postings.Select(p.offsets[:0], p.keys, from)
		chosen.offsets, chosen.selected = p.offsets, true
	}
	for i := chosen.next(from, end); i < end; i = chosen.next(i+1, end) {
		rec := &b.records[i]
		if rec.Kind != KindEvent || p.j.index.hides(rec) {
			continue
		}
		p.tests++
		p.moveTo(rec.After)
		if !p.visitor.Event(rec) {
			p.ended = true
			return
		}
	}
	if from < end {
		p.moveTo(b.records[end-1].After)
	}
	p.next = b.batches[limit-1].end.Batch + 1
}

// moveTo moves the reader past a record.
func (p *page) moveTo(after Cursor) {
	p.at, p.gapped = after, false
	p.next = after.nextBatch()
}

// stopsAtHoles reports whether each hole is a gap of its own, after which other fleets go on.
func (p *page) stopsAtHoles(t trims) bool { return t.drops != nil && len(p.fleets) == 0 }

// passAbsent handles the numbers before a batch that a block lacks. Other fleets' batches keep two
// gaps apart even if they are not read, or a trim would hide a much later restore (R832).
func (p *page) passAbsent(t trims, batch uint64) {
	p.passLoss(t, batch)
	if p.next < batch && t.drops != nil && p.skipsOtherFleets() {
		p.gapped = false
	}
}

// passLoss reports what the reader's fleets have lost before the next stored batch,
// and moves the reader past it (R1813).
func (p *page) passLoss(t trims, batch uint64) {
	var since int64
	if p.at.Kind == AtTime {
		since = p.at.Time
	}
	holeEnds := p.stopsAtHoles(t)
	if holeEnds && batch <= p.next {
		return
	}
	through := t.drops.latestOf(t.first, p.fleets, since, p.erased)
	if through < p.next {
		return
	}
	if holeEnds {
		through = batch - 1
	}
	through = max(through, t.first-1)
	from := p.next
	p.next = through + 1
	switch {
	case t.drops == nil && through <= p.applied && p.j.index.vacant(from, p.next):
	case p.at.Kind == AtTime && since > 0:
		p.missed = Trimmed
	case p.at.Kind == AtTime:
	case through < t.first:
		p.gap(Trimmed, Cursor{Kind: AtStart, Batch: through, Time: p.at.Time, Log: p.at.Log}.whole())
	default:
		p.gap(Trimmed, p.at.afterHole(through))
	}
}

// found reports whether the batch that ends at end is the first of the reader's
// time. If so, it moves the reader to its beginning.
func (p *page) found(end Cursor) bool {
	switch {
	case end.Check == 0 && p.at.Time > 0: // its time is unknown
		p.missed = Damaged
		return false
	case end.Time < p.at.Time:
		p.missed = ""
		return false
	}
	end.Index, end.Whole = 0, false
	p.at = end
	if p.missed != "" {
		p.gap(p.missed, end)
	}
	return true
}

// gap moves the reader, and reports that unless it has just reported a gap.
func (p *page) gap(why Gap, next Cursor) {
	p.at, p.missed = next, ""
	if !p.gapped {
		p.visitor.Gap(why, next)
	}
	p.gapped = true
}
