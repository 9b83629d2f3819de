package firehoseclient

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/sluice-relay/sluice/codec/firehose"
)

// The backlog holds the batch in flight and the next. Its last frame may exceed the bytes.
const (
	backlogFrames = 2 * firehose.MaxBatchFrames
	backlogBytes  = 2 * firehose.MaxBatchBytes
)

// pending is a frame that the relay has not taken yet.
type pending struct {
	frame []byte
	place Place
}

// backlog reads the input ahead, so that the frames which arrive during one request can
// share the next. One goroutine runs fill, and another calls the other methods.
type backlog struct {
	more, room chan struct{} // wake the other goroutine

	// Guarded by mu.
	mu     sync.Mutex
	frames []pending
	bytes  int
	end    error // of the input, which follows the frames
}

func newBacklog() *backlog {
	return &backlog{more: make(chan struct{}, 1), room: make(chan struct{}, 1)}
}

// fill reads until the input or ctx ends.
func (b *backlog) fill(ctx context.Context, in Frames) {
	for ctx.Err() == nil {
		if b.isFull() {
			select {
			case <-b.room:
			case <-ctx.Done():
			}
			continue
		}
		frame, place, err := in.Next()
		b.add(pending{bytes.Clone(frame), place}, err)
		wake(b.more)
		if err != nil {
			return
		}
	}
}

func (b *backlog) isFull() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.frames) >= backlogFrames || b.bytes >= backlogBytes
}

func (b *backlog) add(p pending, end error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.end = end
	if end == nil {
		b.frames = append(b.frames, p)
		b.bytes += len(p.frame)
	}
}

// await waits for one frame, and returns it with those that are there behind it, up to
// limit bytes. They stay in the backlog. After the last frame it returns the input's error.
func (b *backlog) await(ctx context.Context, limit int) ([]pending, error) {
	for {
		batch, end := b.peek(limit)
		switch {
		case len(batch) == 0 && end != nil:
			return nil, end
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case len(batch) > 0:
			return batch, nil
		}
		select {
		case <-b.more:
		case <-ctx.Done():
		}
	}
}

func (b *backlog) peek(limit int) (batch []pending, end error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.frames[:min(len(b.frames), firehose.MaxBatchFrames)] {
		limit -= len(p.frame)
		if limit < 0 && len(batch) > 0 {
			break
		}
		batch = append(batch, p)
	}
	return batch, b.end
}

// drop removes the first n frames.
func (b *backlog) drop(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes -= sizeOf(b.frames[:n])
	b.frames = slices.Delete(b.frames, 0, n)
	wake(b.room)
}

func sizeOf(batch []pending) (size int) {
	for _, p := range batch {
		size += len(p.frame)
	}
	return size
}

func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
