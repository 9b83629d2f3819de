package device

import (
	"context"
	"slices"
	"sync"
)

// ampleRoom holds all chunks in a pool, and so the rest of every earlier file.
const ampleRoom = poolPlaces * maxSealedBytes

// fileOrder keeps the files of one delivery from sharing the last of a relay's room,
// where they might all stay incomplete (R4275).
//
// Unless the relay reports ampleRoom, a file of several chunks is stored only when all
// earlier files have ended. Its lookups need not wait. Nor need a file of one chunk,
// which is stored whole or not at all.
//
// Any goroutine may use a fileOrder.
type fileOrder struct {
	mu sync.Mutex
	// Guarded by mu.
	files []chan struct{} // those in the pool, oldest first; only the first is closed
}

// add appends a file. await returns once all earlier files have called their done.
func (o *fileOrder) add() (await func(context.Context) error, done func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	isFirst := make(chan struct{})
	o.files = append(o.files, isFirst)
	if len(o.files) == 1 {
		close(isFirst)
	}
	await = func(ctx context.Context) error {
		select {
		case <-isFirst:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return await, func() { o.remove(isFirst) }
}

func (o *fileOrder) remove(file chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	i := slices.Index(o.files, file)
	o.files = slices.Delete(o.files, i, i+1)
	if i == 0 && len(o.files) > 0 {
		close(o.files[0])
	}
}
