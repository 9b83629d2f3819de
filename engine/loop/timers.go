package loop

import "time"

const (
	// timerBudget is how long timers may run in one pass of the loop, so that many that
	// are due at once leave time for its other work, such as writing to sockets.
	timerBudget = PassBudget / 2
	// timerStride is how many timers run between clock checks; one that writes
	// costs 7 to 9 us.
	timerStride = 8
)

// alarm wakes a loop when its wheel needs to advance. Owned by the loop.
type alarm struct {
	at    time.Time                // zero when it is not set
	timer Stopper                  // nil before the first use
	set   func(wait time.Duration) // if not nil, it replaces timer
}

// BindAlarm lets the reactor, which polls the sockets, instead of Clock.AfterFunc, wake
// the loop for its timers. set must arrange a call of Turn after wait, and each call of
// set replaces the one before. Passing nil goes back to the clock, starting with the next
// timer. Loop only.
func (l *Loop) BindAlarm(set func(wait time.Duration)) { l.alarm.set = set }

// resetter is a Stopper that can be used again, as a time.Timer can.
type resetter interface{ Reset(d time.Duration) bool }

// Began returns when the loop was created. Timers more than 10 s away are rounded up to
// multiples of WheelTick from this time, so a caller that aligns its own timers in the
// same way causes no extra wake-ups. Any goroutine.
func (l *Loop) Began() time.Time { return l.wheel.start }

// Schedule sets t to fire at when (LOOP-3). Loop only.
func (l *Loop) Schedule(t *Timer, when time.Time) {
	w := &l.wheel
	tick := w.tick(when)
	// Round a distant timer up to a multiple of WheelTick, so that such timers share
	// wake-ups. The wheel's position (w.at) is checked first because that is cheaper
	// than reading the clock. It is stale on an idle loop, so the clock has to confirm
	// that the timer is distant.
	if odd := tick % coarseTicks; odd != 0 && tick-w.at > int64(nearTimer/TimerTick) && when.Sub(l.Now()) > nearTimer {
		tick += coarseTicks - odd
	}
	w.schedule(t, tick)
	if l.alarm.at.IsZero() || w.Next().Before(l.alarm.at) {
		l.setAlarm()
	}
}

// Cancel stops t. Loop only.
func (l *Loop) Cancel(t *Timer) { l.wheel.Cancel(t) }

// fireTimers fires the timers that are due at the start of a turn, for about
// timerBudget. It reports whether some may be left.
func (l *Loop) fireTimers(start time.Time) (more bool) {
	for n := 1; l.wheel.step(start, l.guard); n++ {
		if n%timerStride == 0 && l.Now().Sub(start) >= timerBudget {
			return true
		}
	}
	return false
}

// setAlarm arranges for the loop to be woken when the wheel next needs to advance.
func (l *Loop) setAlarm() {
	a := &l.alarm
	now := l.Now()
	due := l.wheel.Next()
	if !a.at.After(now) {
		a.at = time.Time{} // it has fired
	}
	if due.IsZero() || (!a.at.IsZero() && !due.Before(a.at)) {
		return // no timer is waiting, or the alarm is already set early enough
	}
	a.at = due
	wait := max(due.Sub(now), 0)
	if a.set != nil {
		a.set(wait)
		return
	}
	if t, ok := a.timer.(resetter); ok {
		t.Reset(wait)
		return
	}
	if a.timer != nil {
		a.timer.Stop()
	}
	a.timer = l.clock.AfterFunc(wait, l.Wake)
}
