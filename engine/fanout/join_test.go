package fanout_test

import (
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
