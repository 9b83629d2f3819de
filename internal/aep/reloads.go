package aep

const (
	// reloadSamples is how many samples, one a second, count as recent.
	reloadSamples = 10
	// minReloads is the least number of recent reloads that matters. Fewer take under 1 % of a
	// core, whatever their share of the events.
	minReloads = 1000
)

// reloadCounts has the events, and the summaries that were reloaded and evicted, since the start.
type reloadCounts struct{ events, reloaded, evicted int64 }

// reloadWindow tells whether the summaries of active sessions keep pushing each other out of
// memory (R1602). The zero value is ready for use by one goroutine.
type reloadWindow struct {
	samples [reloadSamples]reloadCounts
	oldest  int
}

// observe adds a sample, and returns the share of the recent events that reloaded a summary in
// place of another, from 0 to 1.
//
// Neither count shows that alone. After a start, summaries are reloaded although memory has room
// (R1604). And on any relay that has run for long, new sessions evict finished ones.
func (w *reloadWindow) observe(now reloadCounts) float64 {
	then := w.samples[w.oldest]
	w.samples[w.oldest] = now
	w.oldest = (w.oldest + 1) % reloadSamples

	swapped := min(now.reloaded-then.reloaded, now.evicted-then.evicted)
	if swapped < minReloads {
		return 0
	}
	// Claims and paired sessions reload summaries too, so there may be fewer events.
	return float64(swapped) / float64(max(now.events-then.events, swapped))
}
