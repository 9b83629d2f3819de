package historystore

import (
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/thinvolume"
)

// Covers R3000 and R3001.
func TestEventsSurviveAFailedWriteAndAPowerCut(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		l := open(t, Config{Path: filepath.Join(v.Dir, FileName)})
		wantErr(t, l.Clear(t.Context(), 1), nil)
		wantErr(t, add(l, event("s", 100)), nil)
		item := history.Item{ItemKey: history.ItemKey{Kind: history.ItemSummary}, Data: make([]byte, 100<<10)}
		v.Failing(func() {
			if l.Save(t.Context(), history.Part{CheckpointID: 1, Items: []history.Item{item}}) == nil {
				t.Error("a save succeeded on a failing disk")
			}
			if add(l, event("s", 100<<10)) == nil || l.Failure() == nil {
				t.Error("an append succeeded, or the log reports no failure")
			}
		})
		poll.Until(t, "the recovery", func() bool { return l.Failure() == nil })
		wantErr(t, add(l, event("s", 100<<10)), nil)

		after := open(t, Config{Path: filepath.Join(v.AfterPowerCut(), FileName)})
		if events, err := follow(after, 1, state(t, after).Last); len(events) != 2 {
			t.Errorf("%d of 2 events are left: %v", len(events), err)
		}
	})
}
