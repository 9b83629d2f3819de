package history_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// slowEncoder is a sink with one summary. It can stop in the middle of encoding that, and in
// the middle of a batch.
type slowEncoder struct {
	*node
	encoded, applied chan struct{}
}

func (s *slowEncoder) Cut(bool) ([]byte, []history.ItemKey) {
	if s.Stats().Applied == 0 {
		return nil, nil
	}
	return nil, []history.ItemKey{{Kind: history.ItemSummary, Name: "s"}}
}

func (s *slowEncoder) Item(key history.ItemKey) history.Item {
	<-s.encoded
	return history.Item{ItemKey: key}
}

func (s *slowEncoder) UsageItems(bool) []history.Item {
	if s.Stats().Applied > 0 {
		s.note("totals")
	}
	return nil
}

func (s *slowEncoder) Apply(ctx context.Context, records []history.Record) {
	s.node.Apply(ctx, records)
	if string(records[0].Text) == "slow" {
		<-s.applied
	}
}

// partsFile passes on the parts that it saves.
type partsFile struct {
	fileShape
	parts chan history.Part
}

func (f partsFile) Save(ctx context.Context, p history.Part) error {
	if p.Number > 0 {
		f.parts <- p
	}
	return f.fileShape.Save(ctx, p)
}

// Covers HISTORY-4.
func TestEventsGoOnWhileASummaryIsEncoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := partsFile{fileShape{historytest.NewMemory(), new(checkpoint)}, make(chan history.Part, 8)}
		n := &node{Journal: history.New(history.Config{Log: file, BudgetBytes: 1 << 20}), t: t}
		sink := &slowEncoder{n, make(chan struct{}), make(chan struct{})}
		if err := n.Start(t.Context(), sink); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = n.Close(t.Context()) }()
		n.submit("a").is(nil)
		time.Sleep(time.Hour) // a save begins

		n.submit("b").is(nil)
		slow := n.submit("slow")
		close(sink.encoded)
		n.saw("[ ] a b slow") // the summary may have half of this batch, so the totals wait
		close(sink.applied)
		slow.is(nil)
		n.saw("[ ] a b slow totals")
		if p := <-file.parts; p.Number != 1 || p.From != 1 || p.AsOf != 3 {
			t.Errorf("the part has the mark %d and reflects batches %d to %d, want 1, and 1 to 3", p.Number, p.From, p.AsOf)
		}
	})
}
