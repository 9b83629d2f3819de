package listing_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// This file is a naive model of who sees which session (R846). It uses no filter, summary
// or index of the relay, and asks it only which events its buffers hold.

const modelSessions = 1400 // enough for full blocks in memory and in the catalog

type attributes map[string]any

var attributeNames = []string{"user", "team", "paid", "agent", "type", "session"}

func randomValue(rng *rand.Rand, name string) any {
	switch name {
	case "user":
		return fmt.Sprint("u", rng.IntN(30))
	case "team":
		return []any{1, 2, 3, "1", strings.Repeat("x", 256)}[rng.IntN(5)]
	case "paid":
		return rng.IntN(2) == 0
	case "agent":
		return fmt.Sprint("a", rng.IntN(6))
	case "type":
		return []string{"run.started", "run.finished", "progress.status", "session.ended", "attention.requested"}[rng.IntN(5)]
	}
	return fmt.Sprint("s", rng.IntN(modelSessions))
}

// naiveFilter has the allowed values of some attributes.
type naiveFilter map[string][]any

func randomFilter(rng *rand.Rand, tests int) naiveFilter {
	f := naiveFilter{}
	for range tests {
		name := attributeNames[rng.IntN(len(attributeNames))]
		for range 1 + rng.IntN(2) {
			f[name] = append(f[name], randomValue(rng, name))
		}
	}
	return f
}

func (f naiveFilter) matches(e attributes) bool {
	for name, values := range f {
		if !slices.Contains(values, e[name]) {
			return false
		}
	}
	return true
}

func (f naiveFilter) getsSummary(events []modelEvent) bool {
	for name := range f {
		for _, e := range events {
			text, _ := e.attributes[name].(string)
			if e.attributes[name] != events[0].attributes[name] || len(text) > 255 {
				return false
			}
		}
	}
	return f.matches(events[0].attributes)
}

func jsonOf(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

type modelEvent struct {
	attributes attributes
	arrival    int
}

type model struct {
	rng      *rand.Rand
	sessions map[string][]modelEvent // by seq
	arrivals int
}

// nextEvent begins a session or continues one, at times with another value of an attribute.
func (m *model) nextEvent() string {
	e := attributes{"aep": "0.1", "time": "2000-01-01T00:00:00Z", "source": "aep://host"}
	for _, name := range attributeNames {
		e[name] = randomValue(m.rng, name)
	}
	session := e["session"].(string)
	earlier := m.sessions[session]
	for _, name := range attributeNames {
		if len(earlier) > 0 && m.rng.IntN(6) > 0 {
			e[name] = earlier[0].attributes[name]
		}
	}
	m.arrivals++
	e["id"] = fmt.Sprint("e", m.arrivals)
	e["seq"] = len(earlier)
	m.sessions[session] = append(earlier, modelEvent{e, m.arrivals})
	return jsonOf(e)
}

// expected has the names that a reader must get. Only since is in the relay's order.
type expected struct {
	since, plain, rows []string
	omitted            bool
}

func (m *model) expect(f *hub.Fleet, grant, own naiveFilter) (want expected) {
	written := map[string]int{}
	for name, events := range m.sessions {
		for seq, e := range events {
			isHeld := f.Buffers.Entry(name, stream.Sequence{Seq: int64(seq)}) != nil
			if isHeld && grant.matches(e.attributes) && own.matches(e.attributes) {
				written[name] = e.arrival
			}
		}
		getsSummary := grant.getsSummary(events) && own.getsSummary(events)
		if written[name] > 0 || (getsSummary && f.Summaries.HasQuestion(name)) {
			want.plain = append(want.plain, name)
		} else if getsSummary {
			want.omitted = true
		}
		if !getsSummary {
			continue
		}
		written[name] = events[len(events)-1].arrival
		if _, hasRow := f.Summaries.Row(name); hasRow {
			want.rows = append(want.rows, name)
		}
	}
	want.since = slices.SortedFunc(maps.Keys(written), func(a, b string) int { return written[b] - written[a] })
	slices.Sort(want.plain)
	slices.Sort(want.rows)
	return want
}
