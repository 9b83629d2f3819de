package demo

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/demo/fleet"
)

// backoff is copied by each sender. Its longest wait is short, so that a
// demonstration goes on soon after its relay is back.
var backoff = client.Backoff{First: 250 * time.Millisecond, Longest: 5 * time.Second}

// maxRetry bounds what a Retry-After can ask for.
const maxRetry = 30 * time.Second

// pause waits before another try after err. It returns false if that is of no
// use: nothing listens, and only the last events remain.
func (p *player) pause(ctx context.Context, b *client.Backoff, err error) bool {
	var cut <-chan struct{}
	if gone(err) {
		select {
		case <-p.ending:
			return false
		default:
			cut = p.ending // it may have come back, so that it is tried once more
		}
	}
	select {
	case <-time.After(b.Next(min(client.AskedWait(err), maxRetry))):
	case <-cut:
	case <-ctx.Done():
	}
	return true
}

// drop takes events away from a sender that gave up, until there are no more.
func drop(ctx context.Context, in <-chan fleet.Event) {
	for {
		select {
		case _, open := <-in:
			if !open {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}
