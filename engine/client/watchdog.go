package client

import (
	"context"
	"io"
	"strconv"
	"sync"
	"time"
)

const (
	// pongPatience is how long a relay may be silent while a pong is due.
	pongPatience = 10 * time.Second
	// A relay that holds a socket back may be silent too, so a publisher doubles its
	// patience after each attempt. maxDoublings take the shortest to longestPatience.
	longestPatience = time.Minute
	maxDoublings    = 5
	// probePatience is how long a relay has to show a sign of life after a jump of the clock.
	probePatience = 3 * time.Second
	// lastChance lets a process that was busy read what has arrived meanwhile.
	lastChance = 200 * time.Millisecond
	// The clock is checked once in clockTick, and has jumped if it is off by clockJump.
	clockTick = time.Second
	clockJump = 3 * time.Second
)

// watchdog notices a connection that has died without a reset. Only the time within
// a read counts, so neither a slow caller nor a long message is taken for silence.
type watchdog struct {
	// Immutable after construction.
	source io.Reader

	// Guarded by mu.
	mu        sync.Mutex
	reading   time.Time // when the read began that is waiting, or zero
	pinged    time.Time // of the oldest ping whose pong is due, or zero
	jumped    time.Time // when the clock did, or zero once a read has ended since
	doublings int
}

// patienceFor returns how long a relay may be silent that has confirmed a heartbeat, in
// milliseconds. Without a usable confirmation it returns the fallback.
func patienceFor(confirmed string, fallback time.Duration) time.Duration {
	millis, err := strconv.ParseUint(confirmed, 10, 16)
	if err != nil || millis == 0 {
		return fallback
	}
	return time.Duration(millis) * time.Millisecond * 5 / 2
}

func (w *watchdog) Read(p []byte) (int, error) {
	w.set(&w.reading, time.Now())
	defer w.endRead()
	return w.source.Read(p)
}

func (w *watchdog) endRead() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reading = time.Time{}
	w.jumped = time.Time{}
}

func (w *watchdog) set(field *time.Time, t time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*field = t
}

func (w *watchdog) expect(pinged time.Time, doublings int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pinged, w.doublings = pinged, doublings
}

// awaitSilence reports whether the connection fell silent before ctx ended. After a
// jump of the clock it calls probe, which must not block.
func (w *watchdog) awaitSilence(ctx context.Context, patience time.Duration, probe func()) bool {
	for ctx.Err() == nil {
		left := w.timeLeft(patience)
		if sleepUnlessJump(ctx, min(max(left, lastChance), clockTick)) {
			w.set(&w.jumped, time.Now())
			probe()
		} else if left <= 0 && w.timeLeft(patience) <= 0 {
			return true
		}
	}
	return false
}

func (w *watchdog) timeLeft(patience time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.reading.IsZero():
		return patience
	case !w.jumped.IsZero(): // the read may have begun before the jump, or after it
		return probePatience - min(time.Since(w.jumped), time.Since(w.reading))
	}
	doubled := func(d time.Duration) time.Duration { return max(d, min(d<<w.doublings, longestPatience)) }
	quiet := time.Since(w.reading)
	left := doubled(patience) - quiet
	if !w.pinged.IsZero() {
		left = min(left, doubled(pongPatience)-min(quiet, time.Since(w.pinged)))
	}
	return left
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
