package transport

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"
)

// MaxRetryAfter bounds how long a relay can ask a client to stay away.
const MaxRetryAfter = 10 * time.Minute

// Backoff chooses the waits between attempts.
type Backoff struct {
	First, Longest time.Duration // see Jitter
	tries          int
}

// Next returns the wait after one more failure. It is never shorter than asked,
// and has a random part even then, so that clients do not return together.
func (b *Backoff) Next(asked time.Duration) time.Duration {
	d := Jitter(b.tries, b.First, b.Longest)
	b.tries++
	if asked = min(asked, MaxRetryAfter); asked > d {
		d = asked + rand.N(min(asked, b.First)/2+1)
	}
	return d
}

// Reset returns to the shortest wait.
func (b *Backoff) Reset() { b.tries = 0 }

// Tries returns the number of failures since the last reset.
func (b *Backoff) Tries() int { return b.tries }

// Jitter returns an exponential back-off: first for try 0, doubling up to
// longest. The upper half is random, so that clients do not retry together.
// first must not exceed a minute.
func Jitter(tries int, first, longest time.Duration) time.Duration {
	d := min(first<<min(tries, 20), longest)
	return d/2 + rand.N(d/2+1)
}

// Pause waits for d or until ctx ends, and returns ctx's error.
func Pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// RetryAfter parses a Retry-After value (RFC 9110, section 10.2.3): seconds, or
// a date relative to now. It returns at most MaxRetryAfter, and 0 for an
// invalid or empty value.
func RetryAfter(value string, now time.Time) time.Duration {
	seconds, err := strconv.ParseInt(value, 10, 64)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return MaxRetryAfter
	case err == nil:
		return time.Duration(min(max(seconds, 0), int64(MaxRetryAfter/time.Second))) * time.Second
	}
	at, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	return min(max(at.Sub(now), 0), MaxRetryAfter)
}
