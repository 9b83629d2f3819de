package client

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// Task is a step that runs while its caller does something else, so that their round trips
// overlap. Any goroutine may use it.
type Task[T any] struct {
	// Immutable after construction.
	cancel context.CancelFunc
	done   chan struct{}

	// Owned by the step until done is closed.
	result T
	err    error
}

// Start runs a step on a new goroutine. The caller must call [Task.Stop].
func Start[T any](ctx context.Context, step func(context.Context) (T, error)) *Task[T] {
	ctx, cancel := context.WithCancel(ctx)
	t := &Task[T]{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(t.done)
		t.result, t.err = step(ctx)
	}()
	return t
}

// Wait returns the step's result, as often as it is called.
func (t *Task[T]) Wait() (T, error) {
	<-t.done
	return t.result, t.err
}

// Stop cancels the step, and waits until it has returned.
func (t *Task[T]) Stop() {
	t.cancel()
	<-t.done
}

// closeLag is how long the relay gets to notice a closed connection. Another loop may read the next request.
const closeLag = 200 * time.Millisecond

// releaseKey is the context key of a func().
type releaseKey struct{}

// WithRelease returns a context for which [MakeRoom] calls release. That function closes the
// connections that were opened ahead of their use. Any goroutine may call it, more than once.
func WithRelease(ctx context.Context, release func()) context.Context {
	return context.WithValue(ctx, releaseKey{}, release)
}

// MakeRoom reports whether a step is worth repeating because the steps beside it may have
// used up the token's max_connections. If so, it first calls the function of [WithRelease],
// and waits briefly.
func MakeRoom(ctx context.Context, err error) bool {
	busy, ok := errors.AsType[*Busy](err)
	if !ok || busy.Status != http.StatusTooManyRequests {
		return false
	}
	if release, ok := ctx.Value(releaseKey{}).(func()); ok {
		release()
	}
	return Pause(ctx, closeLag) == nil
}
