package aep

import "github.com/sluice-relay/sluice/engine/stream"

// dropSession removes a session from f's buffers and from the live window, the
// copies of its commands included. It returns how many events were buffered. It
// reads the whole window, so call it off the loops.
func (s *Surface) dropSession(f *fleet, name string) int {
	events, before := f.buffers.Delete(name)
	s.cfg.Events.Withdraw(before, func(e *stream.Entry) bool {
		if e.Session != name {
			return false
		}
		_, key := unwrap(e.Event)
		return key == f.key
	})
	return events
}

// dropSessions is dropSession for every session of every fleet.
func (s *Surface) dropSessions() {
	for _, f := range s.fleets.all() {
		f.buffers.Clear()
	}
	s.cfg.Events.Withdraw(s.cfg.Events.Next(), func(*stream.Entry) bool { return true })
}
