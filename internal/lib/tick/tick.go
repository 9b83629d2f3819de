package tick

import "time"

// origin has a monotonic reading, so setting the wall clock moves no tick. It is a full
// hour, which makes the ticks of a synctest bubble the same in each run.
var origin = fullHour(time.Now())

// fullHour is Truncate, but keeps the monotonic reading.
func fullHour(t time.Time) time.Time { return t.Add(t.Truncate(time.Hour).Sub(t)) }

// Until returns the time until the next tick of interval: 0 < wait <= interval. A loop that
// waits for other things too keeps a time.Timer, and resets it to this after each tick.
func Until(interval time.Duration) (wait time.Duration) {
	past := time.Since(origin) % interval
	if past < 0 { // a bubble's clock is before the origin
		past += interval
	}
	return interval - past
}

// Every calls step at each tick of interval until stop is closed. If a tick passes while
// step runs, the next call follows at once, as with a time.Ticker.
func Every(interval time.Duration, stop <-chan struct{}, step func()) {
	timer := time.NewTimer(Until(interval))
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			timer.Reset(Until(interval))
			step()
		case <-stop:
			return
		}
	}
}
