package stream

import "time"

// timestamp is a monotonic time in microseconds. Four bytes fit the padding of a
// Frame. Ages wrap after 71 minutes.
type timestamp uint32

var timestampOrigin = time.Now()

func timestampNow() timestamp { return timestamp(time.Since(timestampOrigin) / time.Microsecond) }

func (s timestamp) age() time.Duration { return time.Duration(timestampNow()-s) * time.Microsecond }

// Age returns the time since the entry at p was appended, modulo 71 minutes. p
// must be below Next. If the entry's slot was reused, the result is too low. Any
// goroutine.
func (l *Log) Age(p Pos) time.Duration { return timestamp(l.timestamps[p&l.mask].Load()).age() }

// Age returns the time since the frame was published, modulo 71 minutes.
func (f *Frame) Age() time.Duration { return f.published.age() }

// LateEvent is an Event that waited before it was appended, as for a commit.
type LateEvent interface {
	// Waited returns the time from its arrival to its append.
	Waited() time.Duration
}

// Waited returns how long the entry's event waited before it was appended, for example
// for a commit. That time counts towards the delay that a subscription allows. Log.Age
// does not include it. Any goroutine.
func (e *Entry) Waited() time.Duration {
	if late, ok := e.Event.(LateEvent); ok {
		return late.Waited()
	}
	return 0
}
