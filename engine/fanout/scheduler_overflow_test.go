package fanout_test

import (
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// twoAudiences returns a driver in which c1 to c20 read the session "many", and c21 reads "other".
func twoAudiences(t *testing.T) (*simloop.Driver, *fanout.Set) {
	d := simloop.NewDriver()
	script(t, d, `limits look=1 batch=1000
		socket c1..c21
		subscribe c1..c20 delay=250 noack filter=session:many
		subscribe c21 delay=250 noack filter=session:other
		drain`)
	return d, d.Engine().Sets[0]
}

// Covers R2712.
func TestALargeRequestDoesNotStopTheMatching(t *testing.T) {
	for _, noisy := range []bool{true, false} {
		d, set := twoAudiences(t)
		set.IsFlood = func(e *stream.Entry) bool { return noisy && e.Session == "many" }
		set.PublishersWait = !noisy
		script(t, d, "append many 0:1 n=20 size=500\nappend other 0:1 sev=error\nturn budget=8 n=5")
		script(t, d, "expect c21 [other 0:1]")
		_, noisyWaits := set.NoisyFrom()
		_, allWait := set.BehindFrom()
		if noisyWaits != noisy || allWait == noisy {
			t.Errorf("noisy %t: the noisy publisher waits: %t, all publishers wait: %t", noisy, noisyWaits, allWait)
		}
		script(t, d, "drain\nexpect c1..c20 [many 0:1]..[many 0:20]")
		if writes := set.Stats().Writes; writes != 20*10+1 {
			t.Errorf("noisy %t: %d writes, want 10 pieces for each consumer", noisy, writes)
		}
		_, noisyWaits = set.NoisyFrom()
		_, allWait = set.BehindFrom()
		if noisyWaits || allWait {
			t.Errorf("noisy %t: publishers wait after the last write", noisy)
		}
	}
}

// Covers R2712.
func TestMatchingWaitsOnceTheOverflowIsUsedUp(t *testing.T) {
	const groups, events = 40, 2000 // more than 65,536 records
	d := simloop.NewDriver()
	script(t, d, "limits look=1 batch=100\nlog entries=65536 bytes=60000000")
	for i := range groups {
		script(t, d, fmt.Sprintf("socket c%d\nsubscribe c%[1]d delay=%d noack", i+1, 100+i))
	}
	script(t, d, "drain")
	e := d.Engine()
	set := e.Sets[0]
	set.PublishersWait = true
	script(t, d, fmt.Sprintf("append s 0:1 n=%d", events))
	var matched stream.Pos
	set.OnProgress = func() {
		if matched == 0 {
			matched, _, _ = set.Reached()
		}
	}
	script(t, d, fmt.Sprintf("drain\nexpect c1..c%d [s 0:1]..[s 0:%d]", groups, events))
	if least := stream.Pos(65536 / groups); matched < least || matched > least+20 {
		t.Errorf("the first step matched up to %d, want about %d", matched, least)
	}
}
