package history

import (
	"slices"
	"time"
)

const (
	// probeEvery is how many large commits may follow each other. The small one after them
	// costs a busy node about 3 % of its rate.
	probeEvery = 16
	// probeSamples is how many small commits decide. One slow one changes nothing.
	probeSamples = 3
)

// waitProbe tells how much of an append's time is a fixed wait, for a log that cannot say.
//
// The admission window is sized by that wait. If the measured wait grew with a commit's size,
// larger commits would widen the window, which would make commits larger still. A single NATS
// server syncs each message of an append, so if the whole time counted as a wait, commits would
// grow to 60 ms on a disk that syncs in 2 ms. So only commits of one batch measure the wait,
// and a busy node makes one now and then, much as TCP's BBR does. Owned by the writer.
type waitProbe struct {
	small []time.Duration // how long the latest small commits took, oldest first
	large int             // commits since the last of them
}

// isDue reports whether the next commit should have only one batch.
func (p *waitProbe) isDue() bool { return p.large >= probeEvery }

// waitOf takes the duration of an append, and returns its fixed part.
func (p *waitProbe) waitOf(took time.Duration, size commitSize) time.Duration {
	// If only large requests come, the one that goes alone is the smallest commit there is.
	if size.bytes > maxBatchBytes && !p.isDue() && len(p.small) > 0 {
		p.large++
		sorted := slices.Sorted(slices.Values(p.small))
		return min(took, sorted[(len(sorted)-1)/2])
	}
	if len(p.small) == probeSamples {
		p.small = slices.Delete(p.small, 0, 1)
	}
	p.small = append(p.small, took)
	p.large = 0
	return took
}
