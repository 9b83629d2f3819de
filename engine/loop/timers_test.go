package loop_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// TestNearTimersAreFine: LOOP-3, also on a loop that has not turned for long.
// Each timer takes one wake-up.
func TestNearTimersAreFine(t *testing.T) {
	l, clock := newLoop()
	for _, wait := range []time.Duration{time.Millisecond, 7 * time.Millisecond, 253 * time.Millisecond, 10 * time.Second} {
		clock.Advance(time.Minute + 3*time.Millisecond)
		l.Wake()
		l.Run(10)
		clock.Advance(11 * time.Second)
		var fired time.Time
		due, wakes := clock.Now().Add(wait), l.Executes
		l.Schedule(&loop.Timer{Fire: func() { fired = clock.Now() }}, due)
		for fired.IsZero() && clock.Now().Sub(due) < time.Second {
			clock.Advance(time.Millisecond / 2)
			l.Run(10)
		}
		if late := fired.Sub(due); late < 0 || late > loop.TimerTick || l.Executes-wakes != 1 {
			t.Errorf("a timer of %v fired %v late, after %d wake-ups", wait, late, l.Executes-wakes)
		}
	}
}

// TestDistantTimersShareWakeUps: heartbeats and idle timeouts wake a loop once
// in a WheelTick at most.
func TestDistantTimersShareWakeUps(t *testing.T) {
	const span = time.Minute
	l, clock := newLoop()
	fired := 0
	for i := range 10_000 {
		timer, period := &loop.Timer{}, []time.Duration{15 * time.Second, 620 * time.Second}[i%2]
		timer.Fire = func() {
			fired++
			l.Schedule(timer, clock.Now().Add(period+time.Duration(i)*time.Microsecond))
		}
		l.Schedule(timer, clock.Now().Add(period+time.Duration(i)*3*time.Millisecond))
	}
	for range span / time.Millisecond {
		clock.Advance(time.Millisecond)
		l.Run(10)
	}
	if fired < 10_000 || l.Executes > int(span/loop.WheelTick) {
		t.Errorf("%d wake-ups for %d timers in %v", l.Executes, fired, span)
	}
}

// TestManyTimersTakeManyTurns: LOOP-1. The drainers keep a share of each turn,
// and a timer that waits for its turn can still be cancelled.
func TestManyTimersTakeManyTurns(t *testing.T) {
	l, clock := newLoop()
	timers, fired := make([]loop.Timer, 100_000), 0
	for i := range timers {
		timers[i].Fire = func() { fired++ }
		l.Schedule(&timers[i], clock.Now().Add(time.Second))
	}
	l.AddDrainer(drainer(func(deadline time.Time) bool {
		if !clock.Now().Before(deadline) {
			t.Fatal("the timers have used the whole turn")
		}
		return false
	}))
	clock.Advance(time.Second)
	for before := 0; l.Turn(20); before = fired {
		if fired-before > 100 {
			t.Fatalf("%d timers in a turn of 20 clock readings", fired-before)
		}
		l.Cancel(&timers[0])
	}
	if fired != len(timers)-1 {
		t.Errorf("%d of %d timers fired", fired, len(timers)-1)
	}
}

// TestScheduleAllocations: moving the loop's wake-up costs no memory either.
func TestScheduleAllocations(t *testing.T) {
	l := loop.New(0, loop.SystemClock{}, func(error) {})
	l.Bind(func() error { return nil })
	timer, when := &loop.Timer{}, l.Now().Add(20*time.Second)
	if n := testing.AllocsPerRun(100, func() {
		when = when.Add(-loop.WheelTick)
		l.Schedule(timer, when)
		l.Cancel(timer)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
