package derived

import (
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// oldCatalog has so many quiet summaries, named by their batches, and counts what is read.
type oldCatalog struct {
	history.Catalog
	size        uint64
	gets, paged int
}

func (a *oldCatalog) Get(key history.ItemKey) (history.Item, error) {
	a.gets++
	return history.Item{ItemKey: key}, nil
}

func (a *oldCatalog) Oldest(_ string, class uint8, after history.Cursor, limit int) (items []history.Item, _ error) {
	for batch := after.Batch + 1; class == summary.ClassQuiet && batch <= a.size && len(items) < limit; batch++ {
		items = append(items, history.Item{ItemKey: history.ItemKey{Name: fmt.Sprint(batch)}, At: history.Cursor{Batch: batch}})
	}
	a.paged += len(items)
	return items, nil
}

// The catalog keeps all that is erased, as it keeps those that are spared. Covers R1610.
func TestExpiryReachesEverySummaryInBoundedRounds(t *testing.T) {
	const count = 2*readsPerRound + 1
	set, old := summary.NewSet(), &oldCatalog{size: count}
	set.Begin(summary.InCatalog, 1)
	f := &hub.Fleet{Summaries: set.NewTable("", nil), Buffers: session.New(session.Config{}, stream.NewLog(1, 1))}
	f.Summaries.NoteCataloged()
	e, catalog := &expiry{fleet: f, before: 1}, history.Catalog(old)
	for i := range count {
		e.silent = append(e.silent, fmt.Sprint("silent", i))
	}
	for round := 0; !e.isDone(); round++ {
		old.gets, old.paged = 0, 0
		if _, err := e.round(&catalog, 1<<40); err != nil || max(old.gets, old.paged) > readsPerRound || round == 4 {
			t.Fatalf("round %d has read %d and %d summaries: %v", round, old.gets, old.paged, err)
		}
	}
	if n := len(f.Summaries.Unsaved(false)); n != 2*count {
		t.Errorf("%d summaries are erased, want %d", n, 2*count)
	}
}
