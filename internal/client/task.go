package client

import "context"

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
