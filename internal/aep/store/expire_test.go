package store_test

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R4502.
func TestSubscribersOutlastTheEntriesOfTheLog(t *testing.T) {
	t.Parallel()
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		live := r.CursorStream("blue", "cursor=now").Want("an empty log", "")
		first := r.PublishAs("blue", "a0")
		last := r.PublishAs("blue", "a1 a2")
		live.Want("live", "a0 a1 a2")
		r.Store.AgeLog()
		if log := r.Config.Events; log.Next()-log.Oldest() != 1 {
			t.Fatalf("the log holds %d entries, want 1", log.Next()-log.Oldest())
		}
		behind := r.CursorStream("blue", "cursor="+first).Want("behind", "a1 a2")
		level := r.CursorStream("blue", "cursor="+last).Want("at the end", "")
		r.PublishAs("blue", "a3")
		for _, c := range []*aeptest.CursorClient{live, behind, level} {
			c.Want("after the trim", "a3")
		}
	})
}

// Covers R4502.
func TestOnlyAFleetsOwnExpiredEventsMakeAGap(t *testing.T) {
	t.Parallel()
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		expire := func() {
			r.PublishAs("red", "z0 z1")
			r.Settle()
			r.Store.AgeLog()
			log.Trim()
		}
		resume := func(what, cursor, want string) {
			t.Helper()
			r.CursorStream("blue", "live=0&cursor="+cursor).Want(what, want)
		}
		first := r.PublishAs("blue", "a0")
		second := r.PublishAs("blue", "a1")
		expire()
		expire()
		r.PublishAs("blue", "a2")
		resume("it lacks nothing", second, "a2")
		resume("it lacks a1", first, "[trimmed] a2")
		foreign := history.ParseCursor(second)
		foreign.Log++
		foreign.Time--
		resume("another history", foreign.String(), "[restored] a2")
		undone := history.ParseCursor(second)
		undone.Check++
		undone.Time--
		resume("a1 has the number of a batch that a rollback took", undone.String(), "[trimmed] a2")

		r.TurnWindow()
		log.Trim()
		resume("a2 is overwritten", second, "[trimmed]")
		expire()
		resume("and the rest has expired", second, "[trimmed]")
	})
}
