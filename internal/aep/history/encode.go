package history

import "slices"

// This file encodes the parts of a save. That takes half as long as applying the events did, so
// most of it runs beside the follower, on the saver's goroutine.

// fillPart gives p the items of the first keys, and returns the other keys.
//
// The follower goes on meanwhile, so the items reflect different batches, from p.From to p.AsOf.
func (j *Journal) fillPart(p *Part, keys []ItemKey, size partSize) []ItemKey {
	previous := p.AsOf
	j.betweenBatches(func() { p.From = j.placed.Batch })
	if p.From != previous { // commits share the writer
		size = partSize{}
	}
	p.Items = nil
	for bytes := 0; len(keys) > 0 && size.hasRoom(len(p.Items), bytes); {
		if keys[0].Kind.needsWholeBatches() {
			j.betweenBatches(func() { keys, bytes = j.encodeRun(p, keys, bytes, size) })
		} else {
			keys, bytes = j.encodeRun(p, keys, bytes, size)
		}
	}
	// An event is added to its summary before the totals. So wait until the current batch has
	// been applied: the totals then include all that the encoded summaries do (HISTORY-4).
	j.betweenBatches(j.deriver.SettleUsage)
	p.Items = append(p.Items, j.totalsFor(p, len(keys) == 0)...)
	j.betweenBatches(func() {
		p.AsOf = j.placed.Batch
		p.Items = slices.DeleteFunc(p.Items, func(it Item) bool { return j.erasedSinceCut(it.Fleet) })
	})
	return keys
}

// betweenBatches runs f while the follower applies nothing.
func (j *Journal) betweenBatches(f func()) {
	j.sinkMu.Lock()
	defer j.sinkMu.Unlock()
	f()
}

// needsWholeBatches reports whether an item must be encoded between two batches. A summary and a
// page of totals need not: each knows the last event that it has.
func (k ItemKind) needsWholeBatches() bool { return k != ItemSummary && !k.IsUsage() }

// encodeRun adds the first keys of one kind to a part that has so many bytes, while it has room.
// It returns the other keys, and the part's new size.
func (j *Journal) encodeRun(p *Part, keys []ItemKey, bytes int, size partSize) ([]ItemKey, int) {
	kind := keys[0].Kind
	for ; len(keys) > 0 && keys[0].Kind == kind && size.hasRoom(len(p.Items), bytes); keys = keys[1:] {
		if j.erasedSinceCut(keys[0].Fleet) {
			continue
		}
		var it Item
		if kind.ofIndex() {
			it = j.index.item(keys[0])
		} else {
			it = j.deriver.Item(keys[0])
		}
		p.Items = append(p.Items, it)
		bytes += len(it.Data)
	}
	return keys, bytes
}

// totalsFor returns the totals that go into a part.
//
// With a catalog, each part of a save is visible at once, and a crash may keep the next from
// being written. So each part needs totals that are as new as its summaries (HISTORY-4). Only
// the totals of those summaries' fleets are included: on a busy node, every fleet's totals
// change between two parts, and encoding them all takes as long as applying the events.
func (j *Journal) totalsFor(p *Part, isLast bool) (totals []Item) {
	switch {
	case j.log.catalog == nil && !isLast:
		return nil
	case isLast || p.First || p.Whole:
		return j.deriver.UsageItems(p.Whole)
	}
	var fleets []string
	for _, it := range p.Items {
		if !it.Kind.ofIndex() && !slices.Contains(fleets, it.Fleet) {
			fleets = append(fleets, it.Fleet)
			totals = append(totals, j.deriver.FleetUsageItems(it.Fleet)...)
		}
	}
	return totals
}
