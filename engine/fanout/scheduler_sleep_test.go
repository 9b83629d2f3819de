package fanout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// sleepRig has one loop, and a consumer with a delay of 250 ms for each of some sessions.
type sleepRig struct{ *wakeRig }

func newSleepRig(t *testing.T, sessions int) sleepRig {
	r := sleepRig{&wakeRig{Engine: simloop.New(simloop.Config{LogEntries: 1 << 16}), t: t}}
	for i := range sessions {
		r.follow(fmt.Sprint("s", i), 250)
	}
	return r
}

func (r sleepRig) follow(session string, delayMillis uint16) *counting {
	c, sub := new(counting), subscription(r.t, "a", "session:"+session)
	sub.DelayMillis = delayMillis
	c.open(r.Sets[0])
	c.Member.Subscribe(sub, fanout.Plan{}, nil)
	settle(r.t, r.Engine)
	r.conns = append(r.conns, c)
	return c
}

func (r sleepRig) passMillisecond() {
	r.Clock.Advance(time.Millisecond)
	settle(r.t, r.Engine)
}

// R1027
func TestRoutineEventsShareWakeUpsAndKeepTheirDeadlines(t *testing.T) {
	const events, delay = 1000, 250
	r := newSleepRig(t, events)
	before := r.Loops[0].Stats().Wakes
	for now := range events + delay {
		if now < events {
			r.publish(fmt.Sprint("s", now))
		}
		r.passMillisecond()
		if due := now + 1 - delay; due >= 0 && due < events && r.conns[due].seen.Load() != 1 {
			t.Fatalf("the event of millisecond %d is late", due)
		}
		if young := now - delay*3/4; young >= 0 && young < events && r.conns[young].seen.Load() != 0 {
			t.Fatalf("the event of millisecond %d has not waited", young)
		}
	}
	if wakes := r.Loops[0].Stats().Wakes - before; wakes > 100 {
		t.Errorf("%d wake-ups for %d events", wakes, events)
	}
}

// R1027
func TestASleepingLoopIsWokenForWhatCannotWait(t *testing.T) {
	r := newSleepRig(t, 2)
	r.publish("s0")
	if woken := r.publish("s1"); len(woken) != 0 {
		t.Fatal("the loop does not sleep until its next flush")
	}
	r.Log.Append((&simloop.Event{Session: "s1", Name: "e", Severity: simloop.Error}).Entry())
	r.Waker.Wake()
	settle(t, r.Engine)
	if got := r.conns[1].seen.Load(); got != 2 {
		t.Errorf("an urgent event has sent %d events, want 2", got)
	}
	eager := r.follow("s0", 0)
	r.publish("s0")
	if eager.seen.Load() != 1 {
		t.Error("a new consumer without a delay waits for the next flush")
	}
	eager.Member.Close()
	r.publish("s0")
	if woken := r.publish("s0"); len(woken) != 0 {
		t.Error("the loop does not sleep until its next flush again")
	}
}

// lateEvent has waited for a commit.
type lateEvent struct {
	*simloop.Event
	waited time.Duration
}

func (e lateEvent) Waited() time.Duration { return e.waited }

// anyEvent selects wrapped events too.
type anyEvent struct{ fanout.Selector }

func (anyEvent) Match(stream.Event) bool { return true }

// R1027, R1913
func TestADelayCountsFromTheEarliestArrival(t *testing.T) {
	r := newSleepRig(t, 0)
	c, sub := new(counting), subscription(t, "a", "all")
	sub.Selector, sub.DelayMillis = anyEvent{sub.Selector}, 50
	c.open(r.Sets[0])
	c.Member.Subscribe(sub, fanout.Plan{}, nil)
	settle(t, r.Engine)
	for _, waited := range []time.Duration{time.Millisecond, 20 * time.Millisecond} {
		ev := &simloop.Event{Session: "s", Name: "e"}
		e := ev.Entry()
		e.Event = lateEvent{ev, waited}
		r.Log.Append(e)
	}
	r.Waker.Wake()
	settle(t, r.Engine)
	for range 30 {
		r.passMillisecond()
	}
	if got := c.seen.Load(); got != 2 {
		t.Errorf("%d events have arrived when the second one's delay ends", got)
	}
}

func TestALoopThatStaysBehindStillLetsEventsWait(t *testing.T) {
	const perStep = 128 // what a step matches when its deadline has passed
	r := newSleepRig(t, 2)
	appendUnread := func(session string, n int) {
		for range n {
			r.Log.Append((&simloop.Event{Session: session, Name: "e", Bytes: 100}).Entry())
		}
		r.Waker.Wake()
	}
	r.publish("s0") // from now on it sleeps between flushes
	appendUnread("s0", perStep)
	for range 6 {
		appendUnread("s0", perStep)
		r.Clock.Advance(50 * time.Millisecond)
		r.Clock.SetLook(time.Millisecond)
		r.Sets[0].Drain(r.Clock.Now())
		r.Clock.SetLook(0)
		if at, _, _ := r.Sets[0].Reached(); at == r.Log.Next() {
			t.Fatal("the loop has caught up")
		}
	}
	appendUnread("s1", 1)
	for range 50 {
		r.passMillisecond()
	}
	if r.conns[1].seen.Load() != 0 {
		t.Error("a new event is sent as if it had waited since the backlog began")
	}
}
