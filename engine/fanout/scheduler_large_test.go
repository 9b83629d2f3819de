package fanout_test

import (
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// largeAudience returns a driver in which c1 to c100 read the session "big", each in a group of
// its own if distinct is true, and c101 reads "other".
func largeAudience(t *testing.T, distinct bool) (*simloop.Driver, *fanout.Set) {
	d := simloop.NewDriver()
	script(t, d, "limits look=1 batch=1000 large=200\nsocket c1..c101\nsubscribe c101 noack filter=session:other")
	for i := 1; i <= 100; i++ {
		filter := "session:big"
		if distinct {
			filter += fmt.Sprint("|own", i)
		}
		script(t, d, fmt.Sprintf("subscribe c%d noack filter=%s", i, filter))
	}
	script(t, d, "drain")
	return d, d.Engine().Sets[0]
}

// R1002, FANOUT-10
func TestSmallBatchesPassLargeOnes(t *testing.T) {
	batches := map[string]struct{ events, size int }{
		"below a full batch": {1, 300},
		"one event":          {1, 20_000},
		"a few events":       {3, 5000},
		"many small events":  {9, 100},
	}
	for name, b := range batches {
		for _, distinct := range []bool{false, true} {
			for _, publishersWait := range []bool{false, true} {
				t.Run(fmt.Sprint(name, distinct, publishersWait), func(t *testing.T) {
					d, set := largeAudience(t, distinct)
					set.PublishersWait = publishersWait
					script(t, d, fmt.Sprintf(`append big 0:1 n=%d size=%d
						turn budget=12 n=2
						append other 0:1
						turn budget=12
						expect c101 [other 0:1]
						expect c100 nothing`, b.events, b.size))
					if _, behind := set.BehindFrom(); behind {
						t.Error("the publishers wait")
					}
					script(t, d, fmt.Sprintf("drain\nexpect c1..c100 [big 0:1]..[big 0:%d]", b.events))
				})
			}
		}
	}
}

// R1002, FANOUT-10
func TestALargeBatchGetsTwoThirdsOfABusyLoop(t *testing.T) {
	d, _ := largeAudience(t, false)
	script(t, d, "socket c102..c500\nsubscribe c102..c500 noack filter=session:other\ndrain\nappend big 0:1 size=5000")
	e := d.Engine()
	before := e.Sets[0].Stats().Writes
	for seq := 1; e.Conns[99].Socket.Written == 0; seq++ {
		script(t, d, fmt.Sprintf("append other 0:%d\nturn budget=12", seq))
	}
	if small := e.Sets[0].Stats().Writes - before - 100; small < 25 || small > 50+12 {
		t.Errorf("%d small writes have passed 100 large ones, want at most 50, and the rest of the last turn", small)
	}
}

// R1804, R2711: a few large events hold back no publisher, but a stream of them does, even if
// each is for another group.
func TestLargeEventsWithoutAPauseAreABacklog(t *testing.T) {
	for _, noisy := range []bool{true, false} {
		d, set := largeAudience(t, true)
		set.IsFlood = func(*stream.Entry) bool { return noisy }
		set.PublishersWait = true
		waits := func() bool {
			_, noisyWaits := set.NoisyFrom()
			_, allWait := set.BehindFrom()
			if noisyWaits && !noisy || allWait && noisy {
				t.Errorf("noisy %t: the wrong publishers wait", noisy)
			}
			return noisyWaits || allWait
		}
		for round := range 3 { // the allowance is renewed
			script(t, d, fmt.Sprintf("append big 0:%d size=20000\nturn budget=6", round+1))
			if waits() {
				t.Errorf("noisy %t: publishers wait for one large event", noisy)
			}
			for i := range 5 {
				script(t, d, fmt.Sprintf("append own%d 0:%d size=20000", i+1, round+1))
			}
			script(t, d, "turn budget=2")
			if !waits() {
				t.Errorf("noisy %t: publishers do not wait for six large events", noisy)
			}
			script(t, d, "drain")
		}
	}
}

// FANOUT-3: the groups of stalled members share a large frame, whatever follows it.
func TestLargeEventsAreNotCopiedForEachGroup(t *testing.T) {
	for _, events := range []string{
		"append big 0:1 size=5000 n=8",
		"append big 0:1 size=5000\nappend big 0:2",
		"append big 0:1 size=1200\nappend big 0:2 n=3",
		"append big 0:1 size=20000 n=8", // beyond the allowance
	} {
		d, _ := largeAudience(t, true)
		script(t, d, "room c1..c100 none\n"+events+"\ndrain")
		for _, c := range d.Engine().Conns[:100] {
			if copied := c.Member.CopiedBytes(); copied > 0 {
				t.Fatalf("%q: a stalled member holds a copy of %d bytes", events, copied)
			}
		}
	}
}
