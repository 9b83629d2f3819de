package store

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// The times that size an admission window. See [sizing].
const (
	// sharedWork is how much processing time one fleet's admitted events may put in front of
	// another fleet's question, if the disk adds no wait.
	sharedWork = 2 * time.Millisecond
	// aloneWork is how much processing time the admitted events of a fleet that publishes alone
	// may put in front of an agent's question to a person. It can be larger than sharedWork,
	// because only the fleet's own questions wait, and longer runs of events share more writes.
	// 15 ms raised the highest rate a little, but made those questions up to three times as
	// slow.
	aloneWork = 10 * time.Millisecond
)

const (
	// minWindow is the smallest admission window. It keeps a fleet going however long its
	// events take to process. Without a history, windows have this size, because no event waits
	// for a disk.
	minWindow = 64
	// recentCommits is how many of the latest commits the estimate uses. Even at only 30
	// commits a second, the window adapts to a change within a second.
	recentCommits = 16
	// guessedEvents and guessedWork are a made-up sample that is added to the measured commits
	// when the relay estimates how many events it processes in a second. The time of a small
	// commit is mostly fixed overhead, and says little about a large one. The sample matters
	// less the more real events have been measured.
	guessedEvents = 256
	guessedWork   = 8 * time.Millisecond
)

// sizing chooses the size of the fleets' admission windows.
//
// Every event that a fleet has admitted delays the next urgent event, such as an agent's
// question to a person, so a window should be small. But a window of n events allows only n
// events in the time of two commits: an event waits for the commit in progress, and then for
// its own. So a slow disk needs a large window. No fixed count suits two disks, nor two loads:
// an event costs 10 us with one subscriber, and ten times that with 200. The window is
// therefore sized in time:
//
//	window = 2 × speed × (sharedWork + wait)
//
// wait is the time for which a commit waits for the disk or for NATS. speed is how many of the
// busiest fleet's events the relay processes in a second of work. Work is the time for
// packing, writing and applying a commit, plus the time for which a fleet with a full window
// waits for the loops. Each of the two commits then has as much work as it has waiting, plus
// sharedWork, so the relay works on one commit while it waits for the other.
//
// A commit takes half a window, so that the next is ready when it ends. Questions go first in
// it. So a question waits for the rest of the commit in progress and for its own, and hardly
// for the events around it.
//
// For example, one fleet publishes as fast as it can. An event takes 10 us, of which the writer
// has 2:
//
//	wait     window   a commit holds   its work   another fleet's question waits
//	0.1 ms      420        210          2.1 ms    1.5 × (0.1 + 0.4) ms, and for the loop
//	10 ms     2,400      1,200          12 ms     1.5 × (10 + 2.4) ms, and for the loop
//
// If that fleet's events get 200 subscribers and take 100 us, the windows shrink to 64 and 240.
// If four fleets are busy, each has a quarter of a commit, so its speed and its window are a
// quarter too. All fleets have the same window, which is what makes their shares equal.
//
// The wait is a median, so one stall changes nothing. And a window never exceeds two of the
// largest commits, because more would only wait in memory.
//
// Rejected: a window that follows a commit's whole duration. That duration includes the work,
// which grows with the window, so the window would keep growing.
//
// Any goroutine.
type sizing struct {
	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	recent              []history.CommitReport // oldest first; Work includes the wait for the loops
	loopsSince          time.Time              // since when a fleet with a full window has waited for the loops, or zero
	loopsWork           time.Duration          // such waiting since the last commit
	commitBytesPerEvent float64                // what all fleets put into a commit for each event of the busiest

	// Atomic. Zero before the first commit.
	shared, alone atomic.Int64
	wait          atomic.Int64 // nanoseconds
}

// window returns the size of a fleet's window.
func (z *sizing) window(shared bool) int {
	size := z.alone.Load()
	if shared {
		size = z.shared.Load()
	}
	return max(int(size), minWindow)
}

// noteLoops records whether any fleet with a full window is now waiting for the loops to match
// its events. That time counts as work.
func (z *sizing) noteLoops(waits bool) {
	z.mu.Lock()
	defer z.mu.Unlock()
	switch waited := !z.loopsSince.IsZero(); {
	case waits && !waited:
		z.loopsSince = time.Now()
	case waited && !waits:
		z.loopsWork += time.Since(z.loopsSince)
		z.loopsSince = time.Time{}
	}
}

// noteCommit updates the size of the admission windows from the report of a commit that has
// stored events. It returns the report with the time that fleets with a full window have waited
// for the event loops added to Work.
func (z *sizing) noteCommit(c history.CommitReport) history.CommitReport {
	z.mu.Lock()
	defer z.mu.Unlock()
	if !z.loopsSince.IsZero() {
		now := time.Now()
		z.loopsWork += now.Sub(z.loopsSince)
		z.loopsSince = now
	}
	c.Work += z.loopsWork
	z.loopsWork = 0
	if len(z.recent) == recentCommits {
		z.recent = slices.Delete(z.recent, 0, 1)
	}
	z.recent = append(z.recent, c)
	z.resizeLocked()
	return c
}

func (z *sizing) resizeLocked() {
	var events, bytes, fullness float64
	var work time.Duration
	waits := make([]time.Duration, 0, recentCommits)
	slowest := z.slowestLocked()
	for i, c := range z.recent {
		waits = append(waits, c.Wait)
		if i == slowest {
			continue
		}
		events += float64(costOf(c.FleetRecords, c.FleetBytes))
		bytes += float64(c.Bytes)
		fullness += c.Fullness
		work += c.Work
	}
	var wait time.Duration
	largest := math.Inf(1) // the busiest fleet's part of the largest commit
	if len(waits) > 0 {
		slices.Sort(waits)
		wait = waits[(len(waits)-1)/2]
		largest = events / fullness
		z.commitBytesPerEvent = bytes / events
	}
	speed := (guessedEvents + events) / (guessedWork + work).Seconds()
	z.shared.Store(int64(2 * min(speed*(sharedWork+wait).Seconds(), largest)))
	z.alone.Store(int64(2 * min(speed*(aloneWork+wait).Seconds(), largest)))
	z.wait.Store(int64(wait))
}

// slowestLocked returns the index of the slowest recent commit, which the estimate of the
// relay's speed ignores as an outlier, or -1 while there are too few commits. A single pause,
// for saving a checkpoint or for the garbage collector, would otherwise halve the fleets'
// admission windows for many commits.
func (z *sizing) slowestLocked() (slowest int) {
	if len(z.recent) < recentCommits {
		return -1
	}
	for i, c := range z.recent {
		if c.Work > z.recent[slowest].Work {
			slowest = i
		}
	}
	return slowest
}

// commitBytes returns the size of a commit that has half a window of the busiest fleet.
func (z *sizing) commitBytes(shared bool) int {
	z.mu.Lock()
	defer z.mu.Unlock()
	return int(float64(z.window(shared)) / 2 * z.commitBytesPerEvent)
}

// begin sets the windows of a history that has had no commit yet.
func (z *sizing) begin() {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.resizeLocked()
}
