package outbox

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
)

// maxUsage is how many usage events are remembered: eight full exports. A tool retries
// within seconds.
const maxUsage = 4096

// HasUsage reports whether a usage event with this id was logged, by this process or an
// earlier one (OUTBOX-4).
func (o *Outbox) HasUsage(id string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state.hasUsage(id)
}

func (s *state) hasUsage(id string) bool { return slices.Contains(s.Usage, hash(id)) }

func (s *state) addUsage(id string) {
	if !s.hasUsage(id) {
		s.Usage = append(s.Usage[max(len(s.Usage)+1-maxUsage, 0):], hash(id))
	}
}

// recoverUsageLocked remembers the usage events that a segment got after the last save.
func (o *Outbox) recoverUsageLocked(g *segment, text []byte) {
	g.saved = min(max(o.state.Ends[g.number], 0), int64(len(text)))
	for line := range bytes.Lines(text[g.saved:]) {
		var e struct{ ID, Type string }
		if bytes.Contains(line, []byte(aep.TypeUsage)) && json.Unmarshal(line, &e) == nil && e.Type == aep.TypeUsage {
			o.state.addUsage(e.ID)
			g.usageEnd = g.end.bytes
		}
	}
}

// hasUnsavedUsage reports whether the segment is the only record of a usage event.
func (g *segment) hasUnsavedUsage() bool { return g.usageEnd > g.saved }
