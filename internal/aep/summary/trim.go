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
	var spare []*summary
	for _, m := range t.byName {
		if t.canSpareLocked(m) {
			spare = append(spare, m)
		}
	}
	slices.SortFunc(spare, func(a, b *summary) int { return a.written.Compare(b.written) })
	for ; dropped < len(spare) && t.bytes > bytes; dropped++ {
		t.evictLocked(spare[dropped])
	}
	return dropped, t.bytes
}

func (t *Table) canSpareLocked(m *summary) bool {
	if _, claimed := t.claims[m.name]; claimed || len(m.questions()) > 0 {
		return false
	}
	own := m.ownership()
	isCataloged := t.set.keeping() == InCatalog && !m.unsaved
	return isCataloged || (own.Owner == "" && own.Holder == "")
}

// HasQuestion reports whether a session has an open question.
func (t *Table) HasQuestion(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	return m != nil && m.waits()
}
