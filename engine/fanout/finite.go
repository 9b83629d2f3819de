package fanout

// Finite reports whether the member ends with its replay.
func (m *Member) Finite() bool { return m.finite }
