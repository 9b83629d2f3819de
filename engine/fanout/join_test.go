package fanout_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/sluice-relay/sluice/engine/fanout"
)

// A group keeps its first member's subscription, so the test watches that.
func TestAGroupThatHasGoneIsUnreachable(t *testing.T) {
	for _, selector := range []string{"all", "session:s"} {
		for _, delay := range []uint16{0, 250} {
			r := newPromptRig(t, 1, 1, 1, false)
			sub := subscription(t, "a", selector)
			sub.DelayMillis = delay
			gone := weak.Make(sub)
			c := new(counting)
			c.open(r.Sets[0])
			c.Member.Subscribe(sub, fanout.Plan{}, nil)
			settle(t, r.Engine)
			r.publish("s")
			r.Clock.Advance(time.Second)
			settle(t, r.Engine)
			r.publish("s")
			if c.seen.Load() == 0 {
				t.Fatal("nothing was delivered")
			}

			c.Member.Close()
			settle(t, r.Engine)
			runtime.GC()
			if gone.Value() != nil {
				t.Errorf("%s with a delay of %d: the group is still in memory", selector, delay)
			}
			runtime.KeepAlive(r)
		}
	}
}

// countedSelector counts how often it is indexed.
type countedSelector struct {
	fanout.Selector
	indexed *int
}

func (s countedSelector) Candidates() [][]uint64 {
	*s.indexed++
	return s.Selector.Candidates()
}

func TestAChangeOfSubscriptionsIndexesOnlyTheNewOne(t *testing.T) {
	const count = 20
	r := newPromptRig(t, 1, 0, 0, false)
	c := new(counting)
	c.open(r.Sets[0])
	indexed := 0
	for i := range count {
		sub := subscription(t, fmt.Sprint(i), fmt.Sprint("session:s", i))
		sub.Selector = countedSelector{sub.Selector, &indexed}
		c.Member.Subscribe(sub, fanout.Plan{}, nil)
		settle(t, r.Engine)
	}
	if indexed != count {
		t.Errorf("%d subscriptions were indexed %d times", count, indexed)
	}
	r.publish("s0")
	if c.seen.Load() == 0 {
		t.Error("the first subscription gets nothing")
	}

	// The member has yet to join its next group in both cases.
	c.Member.Unsubscribe("3", nil)
	if keys := r.Sets[0].IndexedKeys(); keys != count-1 {
		t.Errorf("%d keys after one of %d subscriptions has ended", keys, count)
	}
	c.Member.Close()
	if keys := r.Sets[0].IndexedKeys(); keys != 0 {
		t.Errorf("%d keys after the member has ended", keys)
	}
}
