package cluster

import (
	"context"
	"errors"
	"time"
)

// maxRequestTime bounds a request on a link that keeps moving. The client also needs some
// deadline, or it sets one of 5 s.
const maxRequestTime = time.Hour

// awaitAnswer returns a context for a request that the servers should answer within d. The
// time that the request and its answer spend behind other bytes on the link does not count.
//
// A connection keeps its order, so a ping tells where a request is. The first pong shows that the
// server has the request. The second follows whatever the server has answered by then. A request
// that takes less than half of requestTimeout needs no ping.
func (c *client) awaitAnswer(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancelDeadline := context.WithTimeout(ctx, maxRequestTime)
	ctx, end := context.WithCancelCause(ctx)
	const beforePing = requestTimeout / 2
	timer := time.AfterFunc(beforePing, func() {
		if c.IsConnected() && c.FlushWithContext(ctx) == nil && sleep(ctx, d-beforePing) && c.IsConnected() {
			_ = c.FlushWithContext(ctx) // fails if the connection ends, and the answer with it
		}
		end(context.DeadlineExceeded)
	})
	return requestContext{ctx}, func() {
		timer.Stop()
		end(nil)
		cancelDeadline()
	}
}

// requestContext reports its timeout as one, and not as a cancellation.
type requestContext struct{ context.Context }

func (c requestContext) Err() error {
	if errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}
