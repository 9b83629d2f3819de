package summary

// isIncomplete reports whether the summary may lack events, because the relay has lost
// them or an earlier summary (R1607).
func (t *Table) isIncomplete(m *summary) bool { return m.suspect || m.written.Compare(t.lossAt) < 0 }
