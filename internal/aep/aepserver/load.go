package aepserver

import (
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// sourceSamples bounds the entries that TopSource looks at.
const sourceSamples = 1024

// BufferLimit returns the sum of the fleets' byte limits. Any goroutine.
func (s *Surface) BufferLimit() (bytes int64) {
	for _, f := range s.hub.All() {
		bytes += f.Buffers.ByteLimit()
	}
	return bytes
}

// Source is an agent and its busiest session, with their shares of some ingested
// bytes.
type Source struct {
	Fleet, Agent, Session string
	Share, SessionShare   float64
}

// TopSource estimates which agent wrote the most bytes of the live window from
// a position on. Share is 0 if there are none. Any goroutine.
func (s *Surface) TopSource(from stream.Pos) Source {
	type key struct {
		fleet          entry.FleetKey
		agent, session string // no session stands for all of the agent's
	}
	log := s.cfg.Events
	from = max(from, log.Oldest())
	count := log.Next() - from
	bytes, total, top := map[key]float64{}, 0.0, key{}
	for i := range min(count, sourceSamples) {
		// A large prime stride does not fall in step with sessions that take turns.
		e, err := log.At(from + i*2654435761%count)
		if err != nil || e.Session == "" || !e.Sequenced { // not in a buffer
			continue
		}
		event, fleet := entry.Unwrap(e.Event)
		k := key{fleet, event.Agent(), ""}
		bytes[key{fleet, k.agent, e.Session}] += float64(e.SizeBytes)
		total += float64(e.SizeBytes)
		if bytes[k] += float64(e.SizeBytes); bytes[k] > bytes[top] {
			top = k
		}
	}
	source := Source{Agent: top.agent, Share: bytes[top] / max(total, 1)}
	for k, n := range bytes {
		if k != top && k.fleet == top.fleet && k.agent == top.agent && n/total > source.SessionShare {
			source.Session, source.SessionShare = k.session, n/total
		}
	}
	for _, f := range s.hub.All() {
		if f.Key == top.fleet {
			source.Fleet = f.Name
		}
	}
	return source
}
