package derived

import (
	"cmp"
	"math"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// Cause says why events are missing. [State.Lose] has what follows from each.
type Cause uint8

// The causes of a loss.
const (
	// TrimmedBeforeStart is what retention had already removed when the recovery began.
	TrimmedBeforeStart Cause = iota + 1
	// TrimmedUnread is a hole in the history: retention removed batches before this relay read
	// them.
	TrimmedUnread
	// DamagedBatch is a batch or an event that is stored but cannot be read.
	DamagedBatch
	// ErasedUnread is a session whose events a deletion has erased before they were counted.
	ErasedUnread
	// NotRefilled is events that a start from a checkpoint could not put back into the sessions'
	// replay buffers.
	NotRefilled
)

// Loss says that events are missing.
type Loss struct {
	Cause Cause
	// Fleet is whose events they were, or "" if they may be anybody's. TrimmedUnread and
	// ErasedUnread always name one.
	Fleet string
	// Through is the position in the history at which the lost events end. None of them was stored
	// after Through.Time, which is 0 if unknown. If retention removed them, only Batch and Time are
	// used. Through is zero if the cause is NotRefilled (the events are missing only from the
	// replay buffers).
	Through history.Cursor
}

// Trimmed returns the loss of a fleet's batches up to a dropped one.
func Trimmed(cause Cause, fleet string, drop history.Drop) Loss {
	return Loss{Cause: cause, Fleet: fleet, Through: history.Cursor{Batch: drop.Batch, Time: drop.Millis}}
}

// Lose reports that events are missing from the history to the three kinds of state that are built
// from it (DERIVED-3). Each reacts in its own way:
//
//   - The usage totals note the time of the loss, and claim to be complete only from then on
//     (R2306). They ignore the loss of batches that they have already counted.
//   - The session summaries note where in the history the loss is. A summary that was last updated
//     before that point is marked incomplete. So is one that is created soon after the loss,
//     unless it begins with its session's first event (R1607).
//   - The replay buffers note that the loss precedes the next live event. A client whose replay
//     crosses that point is told of a gap (R817).
//
// The cause decides which of them are told:
//
//	Cause               Totals  Summaries                        Buffers
//	TrimmedBeforeStart  yes     yes; affects only future ones    yes
//	TrimmedUnread       yes     yes, once per dropped batch      yes, once per dropped batch
//	DamagedBatch        yes     yes                              yes
//	ErasedUnread        yes     no: the session was deleted      no: the session was deleted
//	NotRefilled         no      no: restored from a checkpoint   yes
func (d *State) Lose(l Loss) {
	if d.concernsErased(l) {
		return
	}
	switch l.Cause {
	case TrimmedBeforeStart:
		d.tellTotals(l)
		d.tellSummaries(l.Fleet, summary.Place{}, l.Through.Time)
		d.tellBuffers(l.Fleet)
	case TrimmedUnread:
		d.tellTotals(l)
		if l.Through.Batch <= d.dropped[l.Fleet] {
			return // a replay comes across the holes that Open has already reported
		}
		d.dropped[l.Fleet] = l.Through.Batch
		f := d.Fleet(l.Fleet) // creates the fleet if the history has no other trace of it
		d.tellSummaries(f.Name, summary.Place{Batch: l.Through.Batch, Index: math.MaxUint32}, l.Through.Time)
		d.tellBuffers(f.Name)
	case DamagedBatch:
		d.tellTotals(l)
		d.tellSummaries(l.Fleet, summary.PlaceOf(l.Through), l.Through.Time)
		d.tellBuffers(l.Fleet)
	case ErasedUnread:
		d.tellTotals(l)
	case NotRefilled:
		d.tellBuffers(l.Fleet)
	}
}

func (d *State) tellTotals(l Loss) {
	d.hub.Usage.NoteLoss(l.Fleet, l.Through.Batch, func() int64 {
		if l.Cause == TrimmedBeforeStart && l.Fleet == "" {
			return d.startOfLog() // a read of the history, so only if the totals ask
		}
		if l.Cause == DamagedBatch {
			return cmp.Or(l.Through.Time, time.Now().UnixMilli())
		}
		return l.Through.Time
	})
}

func (d *State) tellSummaries(fleet string, at summary.Place, millis int64) {
	if fleet == "" {
		d.hub.Summaries.NoteLoss(at, millis)
		return
	}
	d.hub.StoredFleet(fleet).Summaries.NoteLoss(at, millis)
}

func (d *State) tellBuffers(fleet string) {
	next := d.hub.Events.Next()
	if fleet != "" {
		d.hub.StoredFleet(fleet).Buffers.NoteLoss(next)
		return
	}
	d.lastLoss = next // for the fleets that do not exist yet; see Fleet
	for _, f := range d.hub.All() {
		f.Buffers.NoteLoss(next)
	}
}

// loseTrimmed reports as lost all that retention had removed when the recovery began.
func (d *State) loseTrimmed(hasCheckpoint bool) {
	if lost := d.log.Drops.Common(d.log.First); lost > 0 {
		// The history does not say when the removed batches were stored. Use the current time until
		// the first record gives a tighter bound; see BeforeBatch.
		d.lacksStart = true
		d.Lose(Loss{Cause: TrimmedBeforeStart, Through: history.Cursor{Batch: lost, Time: time.Now().UnixMilli()}})
	}
	if d.log.Drops == nil {
		return
	}
	for fleet, drop := range d.log.Drops.Fleets {
		d.dropped[fleet] = drop.Batch
		loss := Trimmed(TrimmedBeforeStart, fleet, drop)
		if hasCheckpoint && d.log.MaxAge != 0 && fleet != "" && d.hub.Find(fleet) == nil {
			d.loseTrimmedOfAbsent(loss)
		} else {
			d.Lose(loss)
		}
	}
}

// forgetSummaryLosses makes the session summaries forget that retention removed events before this
// recovery, which loseTrimmed has reported to them as a loss. It is called when there is a
// checkpoint, whose summaries include the removed events and which has its own record of what they
// lack.
func (d *State) forgetSummaryLosses() {
	d.hub.Summaries.ForgetLosses()
	d.lacksStart = false
	clear(d.dropped)
}
