package fanout_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
)

// R1027
func TestLoopsWithTheirOwnCoresWriteAtOnceToALargeAudience(t *testing.T) {
	f := func(loops, sessions, viewers, events int) {
		t.Helper()
		shared := newPromptRig(t, loops, sessions, viewers, true).steady(events)
		if shared.wait < 20*time.Millisecond {
			t.Errorf("under the shared budget, events wait only %v", shared.wait)
		}
		got := newPromptRig(t, loops, sessions, viewers, true).withOwnCores().steady(events)
		if want := int64(viewers * events); got.writes != want || got.wait != 0 {
			t.Errorf("%d writes after %v, want %d at once", got.writes, got.wait, want)
		}
	}
	f(2, 1, 10_000, 2)
	f(1, 1, 1000, 20)
	f(2, 20, 200, 200)
	f(8, 20, 200, 800) // the budget grows with the loops
}

// R1027
func TestPromptWritesStayWithinTheBudgetOfEachCore(t *testing.T) {
	const loops = 2
	f := func(sessions, viewers, events int, extraForEachLoop int64) {
		t.Helper()
		fixed := newPromptRig(t, loops, sessions, viewers, false).steady(events)
		got := newPromptRig(t, loops, sessions, viewers, true).withOwnCores().steady(events)
		if most := fixed.writes*103/100 + loops*extraForEachLoop; got.writes > most {
			t.Errorf("%d writes, want at most %d", got.writes, most)
		}
	}
	f(1000, 4, 20_000, 25_000)
	f(20, 200, 1000, 25_000)
	f(20, 200, 5000, 0) // the writes are few but long, so the loops are busy
}

// R1027
func TestAFixedDelayIgnoresTheBudgetOfACore(t *testing.T) {
	want := newPromptRig(t, 2, 20, 200, false).steady(200)
	got := newPromptRig(t, 2, 20, 200, false).withOwnCores().steady(200)
	if got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestBusySinksWaitNoLongerOnALoopWithItsOwnCore(t *testing.T) {
	for sinks, events := range map[int]int{20: 30_000, 100: 5000, 300: 2000} {
		shared := newPromptRig(t, 1, 1, sinks, true).steady(events)
		got := newPromptRig(t, 1, 1, sinks, true).withOwnCores().steady(events)
		if got.wait > shared.wait*11/10 {
			t.Errorf("%d sinks wait %v instead of %v", sinks, got.wait, shared.wait)
		}
	}
}

func TestAnEventAfterALargeBatchDoesNotWait(t *testing.T) {
	const batch = 1000
	r := newPromptRig(t, 1, 1, 200, true).withOwnCores()
	for range batch {
		ev := &simloop.Event{Session: "s0", Name: "e"}
		r.Log.Append(ev.Entry())
	}
	r.Waker.Wake()
	settle(t, r.Engine)
	r.publish("s0")
	if got, want := r.Sets[0].Stats().Deliveries, int64((batch+1)*r.viewers); got != want {
		t.Errorf("%d deliveries, want %d", got, want)
	}
}
