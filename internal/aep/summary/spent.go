package summary

// IsSpent reports whether a new table could replace t: it has no summary in memory, no claim and
// nothing to save, and has lost no summary or event since a time in Unix milliseconds. The
// catalog may still have summaries; see HasCataloged.
func (t *Table) IsSpent(since int64) bool {
	if lost := t.loss.Load(); lost != nil && lost.millis >= since {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byName)+len(t.claims)+len(t.unsaved) == 0 && t.forgottenMillis < since
}
