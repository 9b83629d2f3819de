//go:build linux && !portable

package netloop

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// lateness is a drainer that records whether reads were late in each turn.
type lateness struct {
	loop *loop.Loop
	late []bool
}

func (l *lateness) Drain(time.Time) (more bool) {
	l.late = append(l.late, l.loop.ReadsLate())
	return false
}

func TestReadsAreLateUntilALongPollEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // time stands still, so the meter counts only what is added here
		r := &reactor{loop: loop.New(0, loop.SystemClock{}, nil)}
		r.meter.mark = time.Since(meterOrigin)
		r.loop.Bind(func() error { return nil })
		turns := &lateness{loop: r.loop}
		r.loop.AddDrainer(turns)
		turnAfter := func(reading time.Duration) {
			r.meter.Busy += reading
			r.runBetweenReads()
		}
		turnAfter(time.Millisecond)
		turnAfter(19 * time.Millisecond)
		turnAfter(time.Millisecond)
		r.handleWake()
		turnAfter(time.Millisecond)
		if want := []bool{false, false, true, false, false}; !slices.Equal(turns.late, want) {
			t.Errorf("reads were late in the turns: %v, want %v", turns.late, want)
		}
	})
}
