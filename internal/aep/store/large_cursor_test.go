package store_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// alternatingBatches returns batches of small and large events. The sizes at the threshold have a
// small text with a large frame on some wires.
func alternatingBatches() (batches [][]string) {
	const small, large = 0, 70 << 10
	threshold := stream.LargeFrameBytes - len(largeEvent("a0", 0, 0))
	seq := 0
	for _, sizes := range [][]int{
		{small, large, small, threshold - 4, threshold + 4},
		{small},
		{large, large, small, uncompressedBytes},
		{large},
		{compressedBytes, small},
	} {
		var batch []string
		for _, size := range sizes {
			batch = append(batch, largeEvent(fmt.Sprint("a", seq), size, byte(seq)))
			seq++
		}
		batches = append(batches, batch)
	}
	return batches
}

func openEveryWire(r *aeptest.Rig, cursor string) (all []viewer) {
	for _, wire := range everyWire {
		all = append(all, openStalled(r, view{grant: "blue", wire: wire, cursor: cursor}))
	}
	r.SettleNow()
	return all
}

// checkCursors wants the readers to get the events and so many gaps. Resuming at any cursor that
// they were sent must give exactly the events that had not come before it. They read so slowly
// that heartbeats, which carry cursors too, fall due inside large frames.
func checkCursors(t *testing.T, r *aeptest.Rig, readers []viewer, events []string, gaps int) {
	wantStalled(t, readers)
	readInStep(readers, 12<<10, func() {
		r.Settle()
		for _, c := range readers {
			if c.isSocket() {
				c.Pong()
			}
		}
	})
	textsOf := func(all []message) (texts []string) {
		for _, m := range eventsOf(all) {
			texts = append(texts, m.event)
		}
		return texts
	}
	resumed := map[string][]string{}
	resume := func(cursor string) []string {
		if _, ok := resumed[cursor]; !ok {
			c := openStalled(r, view{grant: "blue", wire: "socket", cursor: cursor})
			c.Room(simloop.Unlimited)
			r.SettleNow()
			resumed[cursor] = textsOf(c.messages())
			c.Reset()
		}
		return resumed[cursor]
	}
	for _, c := range readers {
		all := c.messages()
		if !slices.Equal(textsOf(all), events) {
			t.Fatalf("%+v got %v", c.view, all)
		}
		eventCount, gapCount := 0, 0
		for i, m := range all {
			if m.event != "" {
				eventCount++
			}
			if m.gap != "" {
				gapCount++
			}
			if m.cursor != "" && !slices.Equal(resume(m.cursor), events[eventCount:]) {
				t.Fatalf("%+v resumes with %d of %d events after %v", c.view, len(resume(m.cursor)), len(events), all[:i+1])
			}
		}
		if gapCount != gaps || all[len(all)-1].cursor == "" {
			t.Errorf("%+v got %v\nwant %d gaps, and a cursor at the end", c.view, all, gaps)
		}
	}
}

// Covers R830.
func TestNoCursorPassesAnUnsentLargeEvent(t *testing.T) {
	batches := alternatingBatches()
	publish := func(r *aeptest.Rig) {
		for _, batch := range batches {
			r.StartPost("blue", batch...).WantSoon(" 202 ")
		}
	}
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		start := currentCursor(r)
		inQueue := openEveryWire(r, start)
		publish(r)
		inWindow := openEveryWire(r, start)
		checkCursors(t, r, slices.Concat(inQueue, inWindow), slices.Concat(batches...), 0)

		trimWindow(r)
		checkCursors(t, r, openEveryWire(r, start), slices.Concat(batches...), 0)
	})
	t.Run("gaps", func(t *testing.T) {
		aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
			publish(r)
			log.Damage(2)
			log.Damage(4)
			r = r.Restart(t, log)
			checkCursors(t, r, openEveryWire(r, "start"), slices.Concat(batches[0], batches[2], batches[4]), 2)
		})
	})
}
