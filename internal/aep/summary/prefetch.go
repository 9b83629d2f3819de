package summary

import "github.com/sluice-relay/sluice/internal/aep/history"

// PrefetchRecords is how many records Prefetch looks at.
const PrefetchRecords = 64

// Prefetch speeds up the adding of these records, which should follow at once. It changes nothing.
//
// With thousands of sessions, a summary has left the processor's cache before its next event
// comes, and Add would suffer one cache miss after another. Prefetch reads the same memory in
// loops whose reads do not depend on each other, so the processor overlaps the misses.
func (t *Table) Prefetch(records []history.Record) {
	records = records[:min(len(records), PrefetchRecords)]
	found := make([]*summary, 0, PrefetchRecords)
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range records {
		if i > 0 && records[i].Session == records[i-1].Session {
			continue
		}
		if m := t.byName[records[i].Session]; m != nil {
			found = append(found, m)
		}
	}
	var sum int64
	for _, m := range found {
		sum += m.latest.Seq + m.started + m.since + m.highest().Seq
		if len(m.zones) > 0 {
			sum += int64(m.zones[len(m.zones)-1])
		}
		if m.common != "" {
			sum += int64(m.common[0])
		}
		if m.work != nil {
			sum += int64(len(m.work.runs) + len(m.work.tools))
		}
		if m.ledger != nil {
			sum += int64(len(m.ledger.runs))
		}
	}
	t.prefetched = sum
}
