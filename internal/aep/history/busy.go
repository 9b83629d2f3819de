package history

import (
	"sync/atomic"
	"time"
)

const (
	// QuietRate is how many events a second a journal commits without becoming busy (R1910).
	QuietRate = 200
	// quietBurst is how many events may come ahead of QuietRate. Random arrivals below that rate
	// rarely get so far ahead. A rush costs about as many commits before it is noticed.
	quietBurst = 100
	// busyPeriod is how long a journal stays busy after the last excess. It bridges the pauses
	// of an uneven load.
	busyPeriod = time.Second
)

// busyMeter is a leaky bucket of committed events. The journal is busy for a while after each
// overflow, so a load above QuietRate gets no prompt commits at all. With a budget of them, it
// would use all of that budget on top of its shared commits.
//
// Times count from Journal.made.
type busyMeter struct {
	// Owned by the writer.
	emptyAt time.Duration

	// Atomic. It changes at most once for each commit, so the loops read it without contention.
	busyUntil atomic.Int64
}

// add counts the events of a commit.
func (m *busyMeter) add(now time.Duration, events int) {
	const perEvent = time.Second / QuietRate
	m.emptyAt = max(m.emptyAt, now) + time.Duration(events)*perEvent
	if full := now + quietBurst*perEvent; m.emptyAt > full {
		m.emptyAt = full
		m.busyUntil.Store(int64(now + busyPeriod))
	}
}

// IsBusy reports whether so many events arrive that they should share commits. All submissions
// count, also those that never wait. Any goroutine.
func (j *Journal) IsBusy() bool {
	return time.Since(j.made) < time.Duration(j.meter.busyUntil.Load())
}
