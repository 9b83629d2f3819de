package usage

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// sessionRig plays the summary of one session, and restarts the totals after each event.
type sessionRig struct {
	t     *testing.T
	saved itemStore
	batch uint64
	epoch int64
	// What the summary knows.
	counted, parts int64
}

func newSessionRig(t *testing.T) *sessionRig { return &sessionRig{t: t, saved: itemStore{}} }

func (r *sessionRig) loseSummary() { r.counted, r.parts = 0, 0 }

// report publishes a part of a run, or its total, which happened some minutes after noon.
func (r *sessionRig) report(seq, minutes, n int64, isTotal bool) {
	grown := n
	if isTotal {
		grown = max(n-r.parts, 0)
	} else {
		r.parts += n
	}
	r.batch++
	s, _ := r.saved.open(9)
	change := &Change{Spent: Spending{
		Amounts: Amounts{Input: grown}, Reported: Amounts{Input: n}, Millis: noon.UnixMilli() + minutes*60_000,
		Session: 7, Position: stream.Sequence{Epoch: r.epoch, Seq: seq}, Run: 1, EndsRun: isTotal,
		Before: r.counted, After: r.counted + grown,
	}}
	for range 2 { // the log is read again
		s.Of("f").Add(placeAt(r.batch, time.Hour), change)
	}
	r.counted += grown
	r.saved.save(s)
}

func (r *sessionRig) want(tokens string) {
	r.t.Helper()
	s, _ := r.saved.open(9)
	wantTokens(r.t, s.Of("f"), dayOf, "2026-01-31="+tokens)
}

// Covers R2316.
func TestARunsTotalCountsOnceAfterItsSummaryIsLost(t *testing.T) {
	r := newSessionRig(t)
	r.report(1, 1, 600, false)
	r.loseSummary()
	r.report(2, 2, 300, false)
	r.report(3, 3, 1000, true)
	r.want("1000")
}

// Covers R2316.
func TestAResendCountsOnceAfterItsSummaryIsLost(t *testing.T) {
	r := newSessionRig(t)
	r.report(1, 1, 600, false)
	r.report(2, 2, 300, false)
	r.loseSummary()
	r.report(3, 3, 50, false) // a new event may come before the resent ones
	r.report(1, 1, 600, false)
	r.report(2, 2, 300, false)
	r.want("950")
	r.report(4, 4, 1000, true)
	r.want("1000")
}

// Covers R2316.
func TestALateEventCountsWhileItsSummaryLasts(t *testing.T) {
	r := newSessionRig(t)
	r.report(2, 2, 300, false)
	r.report(1, 1, 600, false)
	r.want("900")
}

// Covers R2316.
func TestANewSessionUnderAnOldNameCounts(t *testing.T) {
	for _, epoch := range []int64{0, 1} {
		r := newSessionRig(t)
		r.report(1, 1, 600, false)
		r.loseSummary()
		r.epoch = epoch
		r.report(1, 9, 1000, true)
		r.want("1600")
	}
}

// Covers R2316.
func TestReceiptsAreBounded(t *testing.T) {
	s := NewNodeTotals(30, noon)
	b := s.Of("f")
	for i := range uint64(2 * maxPageReceipts) {
		for run := range uint64(2 * maxOpenRuns) {
			change := tokens(1, Names{})
			change.Spent.Session, change.Spent.Run = (i+1)*receiptPages, run+1
			b.Add(TimedPlace{Batch: i + 1, Index: uint32(run), Millis: noon.UnixMilli()}, change)
		}
	}
	kept := b.receipts.pages[0].bySession
	if latest := kept[2*maxPageReceipts*receiptPages]; len(kept) != maxPageReceipts || latest == nil || len(latest.runs) != maxOpenRuns {
		t.Errorf("%d receipts, the latest: %+v", len(kept), latest)
	}
	s.Expire(noon.AddDate(0, 0, receiptDays+1))
	if len(kept) != 0 {
		t.Errorf("%d receipts have not expired", len(kept))
	}
}
