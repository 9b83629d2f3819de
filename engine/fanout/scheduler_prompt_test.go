package fanout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// promptRig has sessions with viewers whose delay is 250 ms, spread over its loops.
type promptRig struct {
	sleepRig
	sessions, viewers int
	published         int
}

func newPromptRig(t *testing.T, loops, sessions, viewers int, adaptive bool) *promptRig {
	e := simloop.New(simloop.Config{Loops: loops, LogEntries: 1 << 17})
	r := &promptRig{sleepRig: sleepRig{&wakeRig{Engine: e, t: t}}, sessions: sessions, viewers: viewers}
	for i := range sessions * viewers {
		r.view(i%loops, fmt.Sprint("s", i/viewers), adaptive)
	}
	settle(t, e)
	return r
}

func (r *promptRig) withOwnCores() *promptRig {
	for _, set := range r.Sets {
		set.AssumeOwnCore()
	}
	return r
}

func (r *promptRig) view(loop int, session string, adaptive bool) *counting {
	c, sub := new(counting), subscription(r.t, "a", "session:"+session)
	sub.DelayMillis = 250
	sub.AdaptiveDelay = adaptive
	c.open(r.Sets[loop])
	c.Member.Subscribe(sub, fanout.Plan{}, nil)
	r.conns = append(r.conns, c)
	return c
}

// promptLoad is what one second of a steady load has cost.
type promptLoad struct {
	writes, wakes int64
	wait          time.Duration // of a delivery, on average
}

// second publishes so many events to the sessions in turn, evenly over a second.
func (r *promptRig) second(events int) (l promptLoad) {
	before := r.totals()
	var waiting int64 // deliveries times milliseconds
	for ms := range 1000 {
		for range events*(ms+1)/1000 - events*ms/1000 {
			ev := &simloop.Event{Session: fmt.Sprint("s", r.published%r.sessions), Name: "e"}
			r.Log.Append(ev.Entry())
			r.published++
		}
		r.Waker.Wake()
		settle(r.t, r.Engine)
		waiting += int64(r.published * r.viewers)
		for _, set := range r.Sets {
			waiting -= set.Stats().Deliveries
		}
		r.passMillisecond()
	}
	after := r.totals()
	wait := time.Duration(waiting) * time.Millisecond / time.Duration(max(events*r.viewers, 1))
	return promptLoad{after.writes - before.writes, after.wakes - before.wakes, wait}
}

func (r *promptRig) totals() (l promptLoad) {
	for i, set := range r.Sets {
		l.writes += set.Stats().Writes
		l.wakes += r.Loops[i].Stats().Wakes
	}
	return l
}

// steady returns the cost of a load once it has settled.
func (r *promptRig) steady(events int) promptLoad {
	r.second(events)
	return r.second(events)
}

// R1027
func TestAnAdaptiveDelayGrowsWithTheLoad(t *testing.T) {
	for _, c := range []struct {
		name                      string
		sessions, viewers, events int
		least, most               time.Duration
	}{
		{"quiet", 1, 10, 100, 0, 0},
		{"one event for many", 1, 1000, 1, 0, 0},
		{"within the budget", 100, 2, 2000, 0, 0},
		{"a few streams", 100, 2, 10_000, 5 * time.Millisecond, 40 * time.Millisecond},
		// Each session's events are a second apart, so no wait joins them.
		{"a little beyond the budget", 1500, 4, 1500, 20 * time.Millisecond, 90 * time.Millisecond},
		{"further beyond it", 2000, 4, 2000, 100 * time.Millisecond, 200 * time.Millisecond},
		{"busy", 3000, 4, 3000, 220 * time.Millisecond, 250 * time.Millisecond},
	} {
		for _, loops := range []int{1, 4} {
			got := newPromptRig(t, loops, c.sessions, c.viewers, true).steady(c.events)
			if got.wait < c.least || got.wait > c.most {
				t.Errorf("%s, %d loops: events wait %v, want %v to %v", c.name, loops, got.wait, c.least, c.most)
			}
		}
	}
}

// R1027
func TestPromptWritesStayWithinTheirBudget(t *testing.T) {
	for _, c := range []struct {
		name                      string
		sessions, viewers, events int
		extra                     int64
	}{
		{"a few streams", 100, 2, 10_000, 5000},
		{"teams", 20, 200, 1000, 0},
	} {
		for _, loops := range []int{1, 16} {
			fixed := newPromptRig(t, loops, c.sessions, c.viewers, false).steady(c.events)
			got := newPromptRig(t, loops, c.sessions, c.viewers, true).steady(c.events)
			if most := fixed.writes*103/100 + c.extra; got.writes > most {
				t.Errorf("%s, %d loops: %d writes, want at most %d", c.name, loops, got.writes, most)
			}
			if c.extra == 0 && got.wakes > fixed.wakes*11/10 {
				t.Errorf("%s, %d loops: %d wake-ups instead of %d", c.name, loops, got.wakes, fixed.wakes)
			}
		}
	}
}

// R1027
func TestALoopIsPromptAgainSoonAfterARush(t *testing.T) {
	r := newPromptRig(t, 2, 20, 500, true)
	if rush := r.second(2000); rush.wait < 100*time.Millisecond {
		t.Fatalf("events wait %v in the rush", rush.wait)
	}
	r.second(0)
	if after := r.second(2); after.wait != 0 {
		t.Errorf("events wait %v a second after the rush", after.wait)
	}
}

// R1027: those who have asked for a delay use none of the budget, and their waiting batches do
// not put the loop to sleep.
func TestAFixedDelayDoesNotHoldUpAnAdaptiveOne(t *testing.T) {
	r := newPromptRig(t, 1, 20, 200, false)
	c := r.view(0, "own", true)
	r.second(1000)
	r.publish("s0")
	r.publish("own")
	if c.seen.Load() != 1 {
		t.Error("the event waits")
	}
}

func TestWakingForNothingUsesUpTheBudget(t *testing.T) {
	r := newPromptRig(t, 1, 1, 1, false)
	r.view(0, "silent", true)
	woken := 0
	for range 20_000 { // in a second
		woken += len(r.publish("s0"))
		r.Clock.Advance(50 * time.Microsecond)
	}
	if woken > 10_000 {
		t.Errorf("%d wake-ups for a subscriber that gets nothing", woken)
	}
}
