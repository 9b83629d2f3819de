package store_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/test/aeptest"
)

// Covers R3140.
func TestReadersThatAreBehindAreCountedWithTheirLag(t *testing.T) {
	for _, where := range []string{"in the window", "before the window"} {
		t.Run(where, func(t *testing.T) {
			aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
				checkBehind(t, r, where == "in the window")
			})
		})
	}
}

func checkBehind(t *testing.T, r *aeptest.Rig, inWindow bool) {
	const eventBytes = 200 << 10
	cursor := r.PublishAs("blue", "a0")
	for seq := range 30 { // one a second
		r.Surface.Tick()
		r.StartPost("blue", aeptest.Notice(seq, eventBytes))
	}
	if !inWindow {
		r.TurnWindow()
	}
	want := func(what string, readers, notGaining int64, least, most time.Duration) {
		t.Helper()
		r.Settle()
		b := r.Surface.Behind(r.Worker)
		if b.Readers != readers || b.NotGaining != notGaining || b.Lag < least || b.Lag > most {
			t.Errorf("%s: %+v, want %d readers, %d not gaining, and a lag of %v to %v", what, b, readers, notGaining, least, most)
		}
	}
	r.CursorStream("blue", "cursor=now")
	want("a live reader", 0, 0, 0, 0)

	a, b := r.Dial(), r.Dial()
	for _, w := range []*aeptest.Wire{a, b} {
		w.Room(1000)
		w.Send("GET /stream?access_token=t-blue&cursor=" + cursor + " HTTP/1.1\r\nHost: x\r\n\r\n")
	}
	want("just back", 2, 0, 25*time.Second, 35*time.Second)
	r.Pass(5 * time.Second)
	want("both stalled", 2, 2, 25*time.Second, 35*time.Second)
	a.Room(15 * eventBytes)
	want("one reads half", 2, 1, 25*time.Second, 35*time.Second)
	b.Reset()
	want("the other leaves", 1, 0, 10*time.Second, 22*time.Second)
	a.Room(simloop.Unlimited)
	want("caught up", 0, 0, 0, 0)
}
