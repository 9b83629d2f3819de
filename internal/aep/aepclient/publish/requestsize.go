package publish

import (
	"cmp"
	"sort"
	"time"
)

const (
	// firstRequestBytes takes half a minute on a link of 0.25 Mbit/s.
	firstRequestBytes = 1 << 20
	// After a slow failure, the limit is within these. The larger takes 16 s at 4 kB/s.
	minRetryBytes = 4 << 10
	maxRetryBytes = 64 << 10
	// requestTime is well within the first patience, in case a tunnel hides the progress.
	requestTime = 5 * time.Second
	// maxRequestGrowth is there because a short request says little about the link.
	maxRequestGrowth = 8
)

// requestSize limits a POST to what the link carries in a few seconds (R4071). The relay takes a
// request whole or not at all, so a long one delays its first events, and a failure wastes all
// of it. The zero value is ready for use.
type requestSize struct{ bytes int }

func (s *requestSize) limit() int { return cmp.Or(s.bytes, firstRequestBytes) }

// fit returns how many of the lines are within the limit, at least one.
func (s *requestSize) fit(b *batch, lines span) int {
	isTooLarge := func(i int) bool { return len(b.bytes(lines.from, lines.from+i+1)) > s.limit() }
	return max(sort.Search(lines.to-lines.from, isTooLarge), 1)
}

// grow raises the limit to what the link carries in requestTime. A slow success lowers
// nothing: it may be the relay that takes the time.
func (s *requestSize) grow(bytes int, took time.Duration) {
	factor := min(requestTime.Seconds()/max(took, 1).Seconds(), maxRequestGrowth)
	s.bytes = max(s.limit(), int(factor*float64(bytes)))
}

// shrink lowers the limit after a request of that size has taken long and failed. The step is
// large, because it is not known how much has arrived.
func (s *requestSize) shrink(bytes int) {
	s.bytes = min(max(bytes/2, minRetryBytes), maxRetryBytes)
}
