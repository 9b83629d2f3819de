package firehoseserver

import "github.com/sluice-relay/sluice/engine/serve"

// Load returns a loop's deliveries since the start, and its consumers that are
// behind. It visits no others. That loop only.
func (s *Surface) Load(loopID int) (deliveries int64, lag serve.SlowConsumers) {
	f := s.feeds[loopID]
	for _, c := range f.behind {
		lag.Add(c.peer, int64(f.ring.Next()-c.pos))
	}
	return f.deliveries, lag
}
