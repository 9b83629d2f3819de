//go:build linux && !portable

package netloop

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

func TestTimersFireWithoutTheDoorbell(t *testing.T) {
	const timers = 50
	l := serve(t, Config{Loops: 1}, echo).Loops()[0]
	wakes := make(chan int64, 1)
	var timer loop.Timer
	onLoop(t, l, func() {
		before, left := l.Stats().Wakes, timers
		due := l.Now() // the first is due at once
		timer.Fire = func() {
			if l.Now().Before(due) {
				t.Errorf("a timer fires %v early", due.Sub(l.Now()))
			}
			left--
			if left == 0 {
				wakes <- l.Stats().Wakes - before
				return
			}
			due = l.Now().Add(2 * time.Millisecond)
			l.Schedule(&timer, due)
		}
		l.Schedule(&timer, due)
	})
	if got := recv(t, "the last timer", wakes); got >= timers/2 {
		t.Errorf("the doorbell rang %d times for %d timers", got, timers)
	}
}

func TestAnAlarmBehindManyReadsRingsTheLoop(t *testing.T) {
	r := &reactor{loop: loop.New(0, loop.SystemClock{}, nil)}
	r.loop.Bind(func() error { return nil })
	a := alarm{reactor: r}
	f := func(now time.Duration, want bool) {
		t.Helper()
		a.ringIfLate(now)
		if r.loop.IsRung() != want {
			t.Fatalf("at %v, the loop is rung: %v", now, !want)
		}
	}
	f(time.Hour, false) // it is not set
	a.due = time.Second
	f(time.Second, false)
	f(time.Second+loop.PassBudget, true)
}

func TestAlarmsGiveWayToMaxConns(t *testing.T) {
	cfg := Config{Addrs: []string{"127.0.0.1:0"}, Loops: 4}
	usual, err := deriveLimits(1024, 10, &cfg)
	if err != nil || !usual.hasAlarms {
		t.Fatalf("without MaxConns: %+v, %v", usual, err)
	}
	cfg.MaxConns = usual.Conns + cfg.Loops
	tight, err := deriveLimits(1024, 10, &cfg)
	if err != nil || tight.hasAlarms || tight.Conns+tight.Reserve > tight.Descriptors {
		t.Errorf("with MaxConns %d: %+v, %v", cfg.MaxConns, tight, err)
	}
}
