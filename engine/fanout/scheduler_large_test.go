package fanout_test

import (
	"fmt"
	"runtime"
	"testing"
	"weak"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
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
					backlog := publishersWait && name == "a few events"
					if _, behind := set.BehindFrom(); behind != backlog {
						t.Errorf("the publishers wait: %t", behind)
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

// FANOUT-10
func TestASaturatedLoopKeepsTheOrderOfItsBatches(t *testing.T) {
	d, set := largeAudience(t, false)
	script(t, d, `socket c102..c1000
		subscribe c102..c500 noack filter=session:other
		subscribe c501..c1000 noack filter=session:big
		drain`)
	last := d.Engine().Conns[999].Socket
	for seq := 1; seq <= 2; seq++ { // once it has caught up, small ones pass again
		writes, written := set.Stats().Writes, last.Written
		script(t, d, fmt.Sprintf("append big 0:%d size=5000\nappend other 0:%[1]d", seq))
		for last.Written == written {
			script(t, d, "turn budget=3")
		}
		if small := set.Stats().Writes - writes - 600; small < 128 || small > 128+3 {
			t.Errorf("%d small writes have passed, want one in each of 128 turns", small)
		}
		script(t, d, "drain")
	}
}

// FANOUT-2, FANOUT-10: a turn neither ends after one large write nor makes LookWrites of them.
func TestALargeBatchGetsItsShareOfAUsedUpTurn(t *testing.T) {
	for _, attrs := range []string{"", "sev=error awaited=yes"} {
		d := simloop.NewDriver()
		script(t, d, "socket c1..c100\nsubscribe c1..c100 noack\ndrain\nappend big 0:1 size=20000 "+attrs)
		e := d.Engine()
		e.Clock.SetLook(loop.PassBudget / 15)
		e.Sets[0].Drain(e.Clock.Now())
		if writes := e.Sets[0].Stats().Writes; writes < 8 || writes > 12 {
			t.Errorf("%q: %d writes, want about 10", attrs, writes)
		}
	}
}

// R1003: pausing would not make the writes of a large event fewer.
func TestNoPauseFollowsALargeEvent(t *testing.T) {
	script(t, simloop.NewDriver(), `loops 2
		limits look=1 large=200
		socket c1..c40
		socket c41 loop=1
		subscribe c1..c40 filter=session:big noack
		subscribe c41 filter=session:other noack
		drain
		append big 0:1 size=5000
		turn budget=1 n=2
		append big 0:2
		turn budget=1 n=200
		expect c1..c40 [big 0:1] [big 0:2]`)
}

// R2711: what is left of a batch of exempt entries is no backlog either.
func TestARemainderStaysExempt(t *testing.T) {
	d, set := largeAudience(t, false)
	script(t, d, `append big 0:1 n=3 size=5000
		turn budget=12
		append big 0:4
		append other 0:1
		turn budget=12
		append other 0:2
		turn budget=12
		expect c101 [other 0:1] [other 0:2]`)
	if at, _, _ := set.Reached(); at != d.Engine().Log.Next() {
		t.Errorf("the matching has stopped at %d", at)
	}
}

// R1804, R2711: one large event holds back no publisher, but the next does until both
// are written.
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
			script(t, d, fmt.Sprintf("append big 0:%d size=20000\nturn budget=2", round+10))
			if !waits() {
				t.Errorf("noisy %t: publishers do not wait for the second large event", noisy)
			}
			script(t, d, "drain")
		}
	}
}

// R2712
func TestAnEventThatFillsNoBatchLeavesTheAllowance(t *testing.T) {
	d, set := largeAudience(t, false)
	set.PublishersWait = true
	script(t, d, `socket c102..c200
		subscribe c102..c200 delay=250 noack filter=session:held
		drain
		append held 0:1 size=900
		drain
		append big 0:1 size=20000
		turn budget=6`)
	if _, behind := set.BehindFrom(); behind {
		t.Error("the publishers wait for one large event")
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

// The pieces of a batch share one array of records, so a spare piece would keep the others' entries.
func TestWrittenPiecesKeepNoEntries(t *testing.T) {
	d := simloop.NewDriver()
	script(t, d, "limits batch=1000 large=200\nsocket c1\nsubscribe c1 noack\ndrain")
	e := d.Engine()
	var entries []weak.Pointer[stream.Entry]
	for seq := range int64(8) {
		event := simloop.Event{Name: fmt.Sprint("e", seq), Session: "big", Seq: stream.Sequence{Seq: seq}, Bytes: 400}
		entry := event.Entry()
		e.Log.Append(entry) // not to a session's buffer, which would keep it
		entries = append(entries, weak.Make(entry))
	}
	e.Waker.Wake()
	script(t, d, "drain\nexpect c1 [big 0:0]..[big 0:7]")
	e.Log.TrimBefore(e.Log.Next())
	runtime.GC()
	for _, entry := range entries {
		if kept := entry.Value(); kept != nil {
			t.Errorf("entry %d is still in memory", kept.Pos())
		}
	}
	runtime.KeepAlive(d)
}
