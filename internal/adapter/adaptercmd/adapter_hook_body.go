package adaptercmd

import (
	"errors"
	"io"
	"sync"
)

var errBodyEnded = errors.New("the hook's payload can no longer be read")

// hookBody is a hook's payload as the body of a request. The transport reads it on a
// goroutine of its own, and goes on after an early response, as to a payload that is too
// large. So the hook cannot simply read the rest, nor recover that goroutine's panic.
type hookBody struct {
	// immutable after construction
	onPanic func(value any) // never called after drain has returned

	mu sync.Mutex
	// guarded by mu
	rest io.Reader // nil after drain or a panic
}

// Read implements io.Reader.
func (b *hookBody) Read(p []byte) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rest == nil {
		return 0, errBodyEnded
	}
	defer func() {
		if value := recover(); value != nil {
			b.rest = nil
			b.onPanic(value)
			err = errBodyEnded
		}
	}()
	return b.rest.Read(p)
}

// drain takes the rest from the transport and discards it.
func (b *hookBody) drain() {
	b.mu.Lock()
	rest := b.rest
	b.rest = nil
	b.mu.Unlock()
	if rest != nil {
		_, _ = io.Copy(io.Discard, rest)
	}
}
