package client

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

// MaxRetryAfter bounds how long a relay can ask a client to stay away.
const MaxRetryAfter = transport.MaxRetryAfter

// Jitter is [transport.Jitter].
func Jitter(tries int, first, longest time.Duration) time.Duration {
	return transport.Jitter(tries, first, longest)
}

// Pause is [transport.Pause].
func Pause(ctx context.Context, d time.Duration) error { return transport.Pause(ctx, d) }

// RetryAfter is [transport.RetryAfter].
func RetryAfter(value string, now time.Time) time.Duration { return transport.RetryAfter(value, now) }
