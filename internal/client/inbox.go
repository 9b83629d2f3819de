package client

import (
	"context"
	"sync"
)

// InboxBytes is the size at which an Inbox is full. The last message may exceed
// it. Reading then stops, and the relay sees a slow consumer.
const InboxBytes = 1 << 20

// Inbox passes messages, in batches of type B, from the goroutine that reads a
// connection to the one that handles them.
type Inbox[B any] struct {
	// Ready is signalled when Take has something to return. After End it stays
	// signalled.
	Ready    chan struct{}
	room     chan struct{} // signalled by Take
	maxCount int

	mu           sync.Mutex // guards the fields below
	batch        B
	count, bytes int
	ended        bool
	err          error
}

// NewInbox returns an inbox for up to maxCount messages.
func NewInbox[B any](maxCount int) *Inbox[B] {
	return &Inbox[B]{Ready: make(chan struct{}, 1), room: make(chan struct{}, 1), maxCount: maxCount}
}

// Put waits for room, then calls add to append a message of size bytes to the
// batch. It fails only if ctx ends.
func (b *Inbox[B]) Put(ctx context.Context, size int, add func(*B)) error {
	for {
		b.mu.Lock()
		if b.bytes < InboxBytes && b.count < b.maxCount {
			add(&b.batch)
			b.count, b.bytes = b.count+1, b.bytes+size
			b.mu.Unlock()
			b.Wake()
			return nil
		}
		b.mu.Unlock()
		select {
		case <-b.room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// End records why no more messages will arrive.
func (b *Inbox[B]) End(err error) {
	b.mu.Lock()
	b.ended, b.err = true, err
	b.mu.Unlock()
	b.Wake()
}

// Take exchanges the batch for an empty one and reports whether it is the last.
func (b *Inbox[B]) Take(empty B) (batch B, ended bool, err error) {
	b.mu.Lock()
	batch = b.batch
	ended = b.ended
	err = b.err
	b.batch = empty
	b.count = 0
	b.bytes = 0
	b.mu.Unlock()
	signal(b.room)
	if ended {
		b.Wake()
	}
	return batch, ended, err
}

// Wake signals Ready.
func (b *Inbox[B]) Wake() { signal(b.Ready) }

func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
