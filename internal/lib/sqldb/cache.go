package sqldb

import "sync/atomic"

// The relay's databases have four writers and about a dozen readers, so with these
// shares their caches add up to about one budget.
const (
	writerCacheShare = 8
	readerCacheShare = 32
)

// cacheBudgetBytes is for the whole process, as its memory limit is. It is 0 without one.
var cacheBudgetBytes atomic.Int64

// FitCaches lowers the page caches of the databases that are opened from now on, so
// that together they take about that many bytes. They are outside Go's heap.
func FitCaches(bytes int64) { cacheBudgetBytes.Store(bytes) }

func cacheKiB(wanted int, share int64) int {
	budget := cacheBudgetBytes.Load()
	if budget == 0 {
		return wanted
	}
	return int(min(int64(wanted), budget/share/1024))
}
