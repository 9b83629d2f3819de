package aep

import "github.com/sluice-relay/sluice/engine/stream"

// sourceSamples bounds the entries that TopSource looks at.
const sourceSamples = 1024

// BufferLimit returns the sum of the fleets' byte limits. Any goroutine.
func (s *Surface) BufferLimit() (bytes int64) {
	for _, f := range s.fleets.all() {
		bytes += f.buffers.ByteLimit()
	}
	return bytes
}

// Source is a session and its share of some ingested bytes.
type Source struct {
	Fleet, Session string
	Share          float64
}

// TopSource estimates which session wrote the most bytes of the live window from
// a position on. Share is 0 if there are none. Any goroutine.
func (s *Surface) TopSource(from stream.Pos) Source {
	type key struct {
		fleet   fleetKey
		session string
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
		_, fleet := unwrap(e.Event)
		k := key{fleet, e.Session}
		total += float64(e.SizeBytes)
		if bytes[k] += float64(e.SizeBytes); bytes[k] > bytes[top] {
			top = k
		}
	}
	source := Source{Session: top.session, Share: bytes[top] / max(total, 1)}
	for _, f := range s.fleets.all() {
		if f.key == top.fleet {
			source.Fleet = f.name
		}
	}
	return source
}
