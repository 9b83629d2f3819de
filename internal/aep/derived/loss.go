package derived

import (
	"cmp"
	"math"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// loseTrimmed tells of all that retention had removed when the read-back began (R1607).
func (d *State) loseTrimmed() {
	if lost := d.log.Drops.Common(d.log.First); lost > 0 {
		d.lacksStart = true
		d.hub.Usage.NoteLoss("", lost, d.startOfLog)
		d.hub.Summaries.NoteLoss(summary.Place{}, time.Now().UnixMilli())
		d.NoteLoss()
	}
	if d.log.Drops == nil {
		return
	}
	d.noteDroppedTotals(d.log.Drops.Fleets)
	for name, drop := range d.log.Drops.Fleets {
		d.dropped[name] = drop.Batch
		f := d.hub.StoredFleet(name)
		f.Summaries.NoteLoss(summary.Place{}, drop.Millis)
		f.Buffers.NoteLoss(d.hub.Events.Next())
	}
}

// forgetSummaryLosses takes back what loseTrimmed has told the summaries. A checkpoint has
// the trimmed events, and says itself what its summaries lack.
func (d *State) forgetSummaryLosses() {
	d.hub.Summaries.ForgetLosses()
	d.lacksStart = false
	clear(d.dropped)
}

// Dropped takes a hole in the log.
func (d *State) Dropped(fleets map[string]history.Drop) {
	d.noteDroppedTotals(fleets)
	for name, drop := range fleets {
		if drop.Batch <= d.dropped[name] {
			continue
		}
		d.dropped[name] = drop.Batch
		f := d.Fleet(name)
		f.Summaries.NoteLoss(summary.Place{Batch: drop.Batch, Index: math.MaxUint32}, drop.Millis)
		f.Buffers.NoteLoss(d.hub.Events.Next())
	}
}

// Skipped takes a damaged batch.
func (d *State) Skipped(end history.Cursor) {
	d.hub.Usage.NoteLoss("", end.Batch, func() int64 { return cmp.Or(end.Time, time.Now().UnixMilli()) })
	d.hub.Summaries.NoteLoss(summary.PlaceOf(end), end.Time)
	d.NoteLoss()
}

// NoteLoss makes replays from the buffers mark the loss (R817).
func (d *State) NoteLoss() {
	d.lastLoss = d.hub.Events.Next()
	for _, f := range d.hub.All() {
		f.Buffers.NoteLoss(d.lastLoss)
	}
}

// noteErased says that a read-back has met the deletion of a session, but none of its events.
func (d *State) noteErased(fleet string, marker history.Cursor) {
	d.hub.Usage.NoteLoss(fleet, marker.Batch, func() int64 { return marker.Time })
}
