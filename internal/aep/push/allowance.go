package push

import "time"

// Firebase lets a device have 20 collapsible messages at once, and then one in three minutes.
// It delays the others, and a message with a topic is reported to count as collapsible. The
// relay uses half of that allowance, because a browser may also be registered elsewhere.
const (
	topicBurst    = 10
	topicInterval = 6 * time.Minute
)

// allowTopic reports whether a device's next message may have a topic, and if so counts it
// (R3050). An attempt that fails counts too, because its message may have arrived.
func (s *Service) allowTopic(d *device) bool {
	const capacity = topicBurst * topicInterval
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	used := max(d.topicsRefilled.Sub(now), 0)
	used = min(used, capacity) // a stored time may be from a clock that was ahead
	allowed := used+topicInterval <= capacity
	if allowed {
		used += topicInterval
		s.version++
	}
	d.topicsRefilled = now.Add(used)
	return allowed
}
