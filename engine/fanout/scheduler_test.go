package fanout_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

func script(t *testing.T, d *simloop.Driver, text string) {
	t.Helper()
	if err := d.Run(text); err != nil {
		t.Fatal(err)
	}
}

// R1000, R1031: ingest does not wait for a delay, and the metrics do not count it.
func TestWaitingIsNotLag(t *testing.T) { synctest.Test(t, waitingIsNotLag) }

func waitingIsNotLag(t *testing.T) {
	d := simloop.NewDriver()
	script(t, d, "socket c1\nsubscribe c1 delay=5000\nappend s1 0:1\ndrain\nappend s1 0:2 n=9\ndrain")
	e := d.Engine()
	set := e.Sets[0]
	if at, _, _ := set.Reached(); at != e.Log.Next() {
		t.Errorf("the cursor is at %d, the log at %d", at, e.Log.Next())
	}
	if b, s := set.Backlog(), e.Conns[0].Member.State(); b.Members != 0 || s.LagEvents != 0 {
		t.Errorf("backlog %+v, state %+v", b, s)
	}
	before := set.Stats()
	time.Sleep(5 * time.Second) // the log has the bubble's clock, not the loop's
	script(t, d, "advance 5s\ndrain")
	if after := set.Stats(); after.Writes-before.Writes != 1 || after.Deliveries-before.Deliveries != 9 {
		t.Errorf("from %+v to %+v, want 9 events in one write", before, after)
	}
	if late := set.PassDurations().Sum; late >= time.Second {
		t.Errorf("passes took %v", late)
	}
	if late := set.TakeLongestDelay(); late >= time.Second {
		t.Errorf("the delivery counts as %v late", late)
	}
}

// R1030: neither a reply nor the timer sends a withdrawn entry.
func TestWithdrawnWhileWaiting(t *testing.T) {
	d := simloop.NewDriver()
	script(t, d, `socket c1..c3
		subscribe c1..c2 delay=250 noack
		subscribe c3 delay=250 noack filter=session:s1
		drain
		append s1 0:1
		append s2 0:1
		drain`)
	log := d.Engine().Log
	log.Withdraw(log.Next(), func(e *stream.Entry) bool { return e.Session == "s1" })
	script(t, d, `reply c1 x
		advance 250ms
		drain
		expect c1 [s2 0:1] [reply x]
		expect c2 [s2 0:1]
		expect c3 nothing`)
}

// FANOUT-6: a loop that cannot keep up holds ingest back instead of collecting
// without bound, whether one batch fills or many grow old.
func TestMatchingWaitsForWrites(t *testing.T) {
	for name, setup := range map[string]string{"full": "limits look=1 batch=1000", "old": "limits look=1\nlog entries=64"} {
		d := simloop.NewDriver()
		script(t, d, setup+"\nsocket c1..c100\nsubscribe c1..c100\ndrain\nappend s1 0:1\nturn budget=2")
		script(t, d, "append s1 0:2 size=100 n=20\nturn budget=2\nappend s1 0:22 size=100 n=20\nturn budget=2 n=3")
		if at, _, _ := d.Engine().Sets[0].Reached(); at > 22 {
			t.Errorf("%s: the cursor is at %d while the first batch is unsent", name, at)
		}
		script(t, d, "drain\nexpect c1..c100 [subscribed a] [s1 0:1]..[s1 0:41]")
	}
}

// emptyArchive goes live at the log's first position.
type emptyArchive struct{}

func (emptyArchive) Next() fanout.Step          { return fanout.Step{Live: 1} }
func (emptyArchive) Reopen(*stream.Entry, bool) {}
func (emptyArchive) Keeps(*stream.Entry) bool   { return true }

// R1028, FANOUT-1: lagging members share batches, but the trailer that one of them
// got for the sake of a reply is not mistaken for an event.
func TestLaggardsTellATrailerFromItsEvent(t *testing.T) {
	d := simloop.NewDriver()
	script(t, d, "limits look=1 lag=1\nsocket c1..c8")
	for _, c := range d.Engine().Conns {
		sub := subscription(t, "a", "all")
		sub.Track, sub.DelayMillis, sub.Cursor = false, 250, &fanout.Cursor{Archive: emptyArchive{}, Trailer: 1}
		c.Member.Subscribe(sub, fanout.Plan{}, nil)
	}
	script(t, d, `drain
		room c7..c8 none
		append s1 0:1 sev=error
		turn budget=3
		append s1 0:2
		reply c8 x
		drain
		advance 250ms
		drain
		drain c7
		drain c8
		expect c7 [s1 0:1] [s1 0:1 f1] [s1 0:2] [s1 0:2 f1]
		expect c8 [s1 0:1] [s1 0:1 f1] [reply x] [s1 0:2] [s1 0:2 f1]`)
}
