package netloop

import (
	"sync/atomic"
	"time"
)

// awakeGap is the longest gap between two callbacks from the socket poller that still
// counts as busy time of the event loop. The poller polls and reads in such gaps, where
// we cannot time it. A longer gap is assumed to be sleep.
const awakeGap = 15 * time.Microsecond

var meterOrigin = time.Now()

// Usage is what a loop has done since the start.
type Usage struct {
	// Busy is the time spent on turns, reads, new connections and closes.
	Busy time.Duration
	// SentBytes counts all bytes written to connections.
	SentBytes int64
}

// meter times a reactor's events. Owned by the loop, except for events.
type meter struct {
	Usage
	depth  int           // a close happens inside another event
	mark   time.Duration // when the last event began or ended
	events atomic.Int64
}

func (m *meter) enter() { m.enterAt(time.Since(meterOrigin)) }
func (m *meter) leave() { m.leaveAt(time.Since(meterOrigin)) }

func (m *meter) enterAt(now time.Duration) {
	m.events.Add(1)
	m.depth++
	if m.depth == 1 && now-m.mark > awakeGap {
		m.mark = now
	}
}

func (m *meter) leaveAt(now time.Duration) {
	m.depth--
	m.Busy += now - m.mark
	m.mark = now
}

// Usage returns the counters of a loop, including its current event. That loop
// only.
func (s *Server) Usage(loopID int) Usage {
	m := &s.reactors[loopID].meter
	u := m.Usage
	if m.depth > 0 {
		u.Busy += time.Since(meterOrigin) - m.mark
	}
	return u
}

// Events returns a number that grows whenever a loop begins any work. Any
// goroutine.
func (s *Server) Events(loopID int) int64 { return s.reactors[loopID].meter.events.Load() }
