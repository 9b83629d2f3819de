package otlpintake

import (
	"maps"
	"slices"
)

// Held returns the memory of the exports that are not stored yet, and the number of their
// sessions.
func (t *Intake) Held() (bytes int64, sessions int) {
	t.mu.Lock()
	bytes, fleets := t.budget.UsedBytes(), slices.Collect(maps.Values(t.fleets))
	t.mu.Unlock()
	for _, own := range fleets {
		sessions += own.sessions.len()
	}
	return bytes, sessions
}
