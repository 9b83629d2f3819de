package hub

import (
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
)

// opening remembers the first event of each new session while that event waits to be stored.
// The first event decides who may use the session (R644), and the checks on further events need
// that before the session has a buffer. Its size is bounded by the memory budget for events
// that wait to be stored. Any goroutine.
type opening struct {
	mu       sync.Mutex
	sessions map[string]openingSession
}

type openingSession struct {
	first *aep.Event
	holds int
}

// BeginSessions records the first event of each session in events that has no buffered event
// yet. It returns those sessions, which the caller must pass to EndOpening.
func (f *Fleet) BeginSessions(events []*aep.Event) (opened []string) {
	var last string
	for _, ev := range events {
		if ev.Class() != aep.ClassOrdinary || ev.Session() == last {
			continue
		}
		last = ev.Session()
		if !f.Buffers.HasEntries(last) {
			f.opening.hold(ev)
			opened = append(opened, last)
		}
	}
	return opened
}

func (o *opening) hold(ev *aep.Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sessions == nil {
		o.sessions = make(map[string]openingSession)
	}
	session := o.sessions[ev.Session()]
	session.holds++
	if session.first == nil {
		session.first = ev
	}
	o.sessions[ev.Session()] = session
}

// EndOpening follows BeginSessions once the events are stored or refused.
func (f *Fleet) EndOpening(names []string) {
	o := &f.opening
	for _, name := range names {
		o.mu.Lock()
		if session := o.sessions[name]; session.holds > 1 {
			o.sessions[name] = openingSession{session.first, session.holds - 1}
		} else {
			delete(o.sessions, name)
		}
		if len(o.sessions) == 0 {
			o.sessions = nil // a map never shrinks, so drop it
		}
		o.mu.Unlock()
	}
}

// first returns nil if no event of the session is held.
func (o *opening) first(session string) *aep.Event {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.sessions[session].first
}
