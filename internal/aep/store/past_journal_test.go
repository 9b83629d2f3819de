package store_test

import (
	"context"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// pausingSink stops after the first record of a batch until proceed is closed.
type pausingSink struct {
	history.CommitSink
	proceed chan struct{}
}

func (s pausingSink) Apply(ctx context.Context, records []history.Record) {
	if len(records) > 1 {
		s.CommitSink.Apply(ctx, records[:1])
		<-s.proceed
		records = records[1:]
	}
	s.CommitSink.Apply(ctx, records)
}

// Covers R830.
func TestACursorInAHalfAppliedBatchRepeatsNothing(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, ahead *aeptest.Rig, log *historytest.Memory) {
		behind := aeptest.NewRightsRig(t)
		behind.Journal = history.New(history.Config{Log: log})
		sink := pausingSink{behind.Surface.UseJournal(behind.Journal).(history.CommitSink), make(chan struct{})}
		if err := behind.Journal.Start(t.Context(), sink); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = behind.Journal.Close(t.Context()) })

		cursor := ahead.PublishAs("blue", "a0 a1 a2")
		reader := behind.CursorStream("blue", "cursor="+cursor)
		close(sink.proceed)
		behind.PublishAs("blue", "a3")
		reader.Want("on the other node", "a3")
	})
}
