package device

import (
	"context"
	"sync"
	"sync/atomic"
)

// chunkWorkers is the number of concurrent transfers per blob. Each holds one
// chunk in memory.
const chunkWorkers = 4

// inParallel calls f for 0 to n-1 on up to chunkWorkers goroutines, starting
// them in order. The first error cancels the rest and is returned once all
// workers have ended. Each worker passes the buffer that f returned to its next
// call.
func inParallel(ctx context.Context, n int, f func(ctx context.Context, i int, buf *[]byte) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(n, chunkWorkers) {
		workers.Go(func() {
			var buf []byte
			for i := next.Add(1) - 1; i < int64(n) && ctx.Err() == nil; i = next.Add(1) - 1 {
				if err := f(ctx, int(i), &buf); err != nil {
					cancel(err) // only the first error is kept
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}
