package fanout_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Covers R2711.
func TestLateQuestionsMakeThePublishersWait(t *testing.T) {
	d, set := twoAudiences(t)
	script(t, d, "append many 0:1 sev=error awaited=yes\nturn budget=4")
	matched := d.Engine().Log.Next()
	wantBehindFrom := func(when string, want stream.Pos) {
		t.Helper()
		if got, _ := set.BehindFrom(); got != want {
			t.Errorf("%s: behind from %d, want %d", when, got, want)
		}
	}
	wantBehindFrom("at first", 0)
	d.Engine().Clock.Advance(40 * time.Millisecond)
	script(t, d, "turn budget=4")
	wantBehindFrom("after 40 ms", matched)
	var told bool
	set.OnProgress = func() { told = true }
	script(t, d, "drain\nexpect c1..c20 [many 0:1]")
	wantBehindFrom("after the writes", 0)
	if !told {
		t.Error("the publishers were not told")
	}
}

// Covers R2711.
func TestLateReadsMakeThePublishersWait(t *testing.T) {
	d, set := twoAudiences(t)
	e := d.Engine()
	matched := e.Log.Next()
	e.Loops[0].SetReadsLate(true)
	script(t, d, "append other 0:1 sev=error\ndrain\nexpect c21 [other 0:1]")
	if at, _ := set.BehindFrom(); at != matched {
		t.Errorf("behind from %d, want %d", at, matched)
	}
	e.Loops[0].SetReadsLate(false)
	e.Loops[0].Wake()
	script(t, d, "drain")
	if _, behind := set.BehindFrom(); behind {
		t.Error("still behind after the next poll")
	}
}

func TestATurnThatMailHasUsedUpStillMatches(t *testing.T) {
	d, set := twoAudiences(t)
	e := d.Engine()
	script(t, d, "append many 0:1 n=1000")
	set.PublishersWait = true
	set.Drain(e.Clock.Now()) // the clock stands still, so the least time for matching does not end
	if at, _, _ := set.Reached(); at != e.Log.Next() {
		t.Errorf("matched up to %d of %d", at, e.Log.Next())
	}
}
