package summary

import "slices"

// Bytes estimates the memory of the table's summaries.
func (t *Table) Bytes() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes
}

// TrimTo drops the least recently written summaries from memory until at most that many bytes are
// left. More may remain, because it keeps a summary if the session has an open question or an agent
// connected for commands, or if dropping it would lose the record of its owner (R3021).
func (t *Table) TrimTo(bytes int64) (dropped int, leftBytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	hasCatalog := t.set.keeping() == InCatalog
	var spare []*summary
	keepsOwner := false
	for _, m := range t.byName {
		_, claimed := t.claims[m.name]
		own := m.ownership()
		switch {
		case claimed || len(m.questions()) > 0:
		case hasCatalog && !m.unsaved, own.Owner == "" && own.Holder == "":
			spare = append(spare, m)
		default:
			keepsOwner = true
		}
	}
	slices.SortFunc(spare, func(a, b *summary) int { return a.written.Compare(b.written) })
	for ; dropped < len(spare) && t.bytes > bytes; dropped++ {
		t.evictLocked(spare[dropped])
	}
	if t.bytes > bytes && keepsOwner && hasCatalog {
		t.set.trimAwaitsSave.Store(true)
	}
	return dropped, t.bytes
}

// HasQuestion reports whether a session has an open question.
func (t *Table) HasQuestion(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	return m != nil && m.waits()
}
