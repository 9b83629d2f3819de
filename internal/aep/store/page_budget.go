package store

// A page is the frames that one reader gets from the history at a time. Most pages end with a
// stored batch, but a page that reaches its limit ends inside one, which makes it more costly.
// A stalled reader keeps its page in memory, so a new page gets only a share of what its fleet may
// still take of pagesBytes. A fleet may take as much as remains free.
//
// Once that share is down to smallPageBytes, pages are small. Such a page fits into its reader's
// window, and the next is not read until the socket has taken it. So further stalled readers hold
// no pages.
const (
	maxPageBytes   = 1 << 20
	smallPageBytes = 16 << 10
	pagesBytes     = 128 << 20
	pageShare      = 8
)

// pageLimit returns the size of a new page for the reader. One that has already read much gets a
// part that its fleet's stalled readers cannot take. Any goroutine.
func (r *Reader) pageLimit(windowBytes int, readBytes int64) int {
	budget := r.s.hub.Memory.Fit(2*pagesBytes) / 2 // the readers' windows and the cache need memory too
	free, own := budget-r.s.pageBytes.Load(), r.fleet.PageBytes.Load()
	if readBytes >= maxPageBytes { // more than a stalled reader's socket takes
		own /= 2
	}
	if share := (free - own) / pageShare; share > smallPageBytes {
		return int(min(share, maxPageBytes))
	}
	return min(smallPageBytes, windowBytes)
}

// countPageBytes adds to the memory of the reader's pages. Any goroutine.
func (r *Reader) countPageBytes(bytes int) {
	r.s.pageBytes.Add(int64(bytes))
	r.fleet.PageBytes.Add(int64(bytes))
}
