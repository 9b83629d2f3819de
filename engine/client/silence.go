package client

import (
	"context"
	"strconv"
	"time"
)

const (
	// pongPatience is how long a relay may be silent while a pong is due.
	pongPatience = 10 * time.Second
	// probePatience is how long a relay has to show a sign of life after a jump of the clock.
	probePatience = 3 * time.Second
	// The clock is checked once in clockTick, and has jumped if it is off by clockJump.
	clockTick = time.Second
	clockJump = 3 * time.Second
)

// patienceFor returns how long a relay may be silent that has confirmed a heartbeat, in
// milliseconds. Without a usable confirmation it returns the fallback.
func patienceFor(confirmed string, fallback time.Duration) time.Duration {
	millis, err := strconv.ParseUint(confirmed, 10, 16)
	if err != nil || millis == 0 {
		return fallback
	}
	return time.Duration(millis) * time.Millisecond * 5 / 2
}

// watchClock calls onJump after each jump of the clock, until ctx ends.
func watchClock(ctx context.Context, onJump func()) {
	for ctx.Err() == nil {
		if sleepUnlessJump(ctx, clockTick) {
			onJump()
		}
	}
}

// sleepUnlessJump sleeps for d, and reports whether a jump of the clock has cut that
// short. It reads the wall clock, because timers stand still while a laptop sleeps.
func sleepUnlessJump(ctx context.Context, d time.Duration) (jumped bool) {
	for ; d > 0; d -= clockTick {
		step, before := min(d, clockTick), time.Now().Round(0)
		if !sleep(ctx, step) {
			return false
		}
		if (time.Since(before) - step).Abs() > clockJump {
			return true
		}
	}
	return false
}
