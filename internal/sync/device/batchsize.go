package device

import "sync"

// growAfter is how many batches in a row must succeed before their size doubles.
const growAfter = 4

// batchSize limits pages or pushes after a failure (D42). The zero value has no
// limit. Any goroutine may use it.
type batchSize struct {
	mu sync.Mutex
	// Guarded by mu.
	size      int // 0 for no limit
	successes int // since size changed
}

// limit returns the size of the next batch, at most n.
func (b *batchSize) limit(n int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.size == 0 {
		return n
	}
	return min(b.size, n)
}

// shrink sets the limit to n, or to 1 if n is less.
func (b *batchSize) shrink(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size, b.successes = max(n, 1), 0
}

// succeeded records that a batch of size n arrived. One far below the limit
// says nothing about the network and does not count.
func (b *batchSize) succeeded(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.size == 0 || 2*n < b.size {
		return
	}
	b.successes++
	if b.successes == growAfter {
		b.size, b.successes = 2*b.size, 0
	}
}
