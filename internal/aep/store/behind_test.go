package store_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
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

// slowLog reads 50 batches a second.
type slowLog struct{ *historytest.Memory }

func (l slowLog) Read(ctx context.Context, from, to uint64, _ int) (history.Slice, error) {
	if from <= to {
		time.Sleep(20 * time.Millisecond)
	}
	return l.Memory.Read(ctx, from, to, 1)
}

// Covers R3140.
func TestReaderGainsWhileItFindsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.PagingRig{Rig: aeptest.NewHistoryRig(t, history.Config{Log: slowLog{historytest.NewMemory()}})}
		cursor := r.PublishAs("blue", "a0")
		for seq := range uint64(450) {
			time.Sleep(time.Second)
			r.Append(aeptest.Routine(seq))
		}
		r.TurnWindow()
		r.CursorStream("blue", `filter={"team":"nobody"}&cursor=`+cursor)
		first := r.Surface.Behind(r.Worker)
		for range 6 {
			r.Settle()
		}
		if b := r.Surface.Behind(r.Worker); b.Readers != 1 || b.NotGaining != 0 || b.Lag >= first.Lag {
			t.Errorf("%+v, and 6 s later %+v", first, b)
		}
		for r.Surface.Behind(r.Worker).Readers > 0 {
			r.Settle()
		}
	})
}

// Covers R3140.
func TestReaderThatStallsAtTheStartHasALag(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		for seq := range 8 { // more than a page
			r.StartPost("blue", aeptest.Notice(seq, 200<<10))
		}
		time.Sleep(time.Minute)
		r.TurnWindow()
		w := r.Dial()
		w.Room(1000)
		w.Send("GET /stream?access_token=t-blue&cursor=start HTTP/1.1\r\nHost: x\r\n\r\n")
		r.Settle()
		if b := r.Surface.Behind(r.Worker); b.Readers != 1 || b.Lag < time.Minute {
			t.Errorf("%+v", b)
		}
	})
}
