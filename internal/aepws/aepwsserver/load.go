package aepwsserver

import "github.com/sluice-relay/sluice/engine/serve"

// SlowConsumers returns a loop's subscriptions that are behind. It visits no others.
// That loop only.
func (s *Surface) SlowConsumers(loopID int) (lag serve.SlowConsumers) {
	for _, sub := range s.hub.feeds[loopID].behind {
		lag.Add(sub.peer, s.hub.tail.next()-sub.next)
	}
	return lag
}

// TailBytes returns the size of the newest events, which stay in memory, and its
// bound. Any goroutine.
func (s *Surface) TailBytes() (used, limit int64) {
	return s.hub.tail.run.Load().log.HeldBytes(), s.hub.tail.bytes
}

// BusyBytes returns the size of the events that wait for room in the log's
// queue, and its bound. Any goroutine.
func (s *Surface) BusyBytes() (used, limit int64) { return s.busy.Load(), s.busyLimit() }

func (s *Surface) busyLimit() int64 { return s.parts.Memory.Fit(maxBusyBytes) }
