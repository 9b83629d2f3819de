package listing

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// Covers R60.
func TestPageIsBounded(t *testing.T) {
	if p := (page{limit: 5}); !p.add(make([]byte, maxQueryBytes+1)) || p.add([]byte("1")) || !p.more {
		t.Error("a page must take a large first element and then stop")
	}
}

func FuzzPageToken(f *testing.F) {
	f.Add(PageToken{cursor: history.Oldest, at: summary.Place{Batch: 1, Index: 2}, fleet: "blue"}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if token, ok := ParsePageToken(text); ok && text != "" {
			if again, _ := ParsePageToken(token.String()); again != token {
				t.Errorf("%+v becomes %+v", token, again)
			}
		}
	})
}

// Covers R3243.
func TestALongReadYieldsToItsOwnQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, queue := &Queries{store: new(store.Store), turns: share.NewTurns(1, nil)}, new(Queue)
		queue.pending.Store(2)
		steps, waited := 0, 0
		s.inSlices(queue, func(pause func()) {
			go s.InTurn(queue, func() { waited = steps })
			for range 100 {
				time.Sleep(share.Slice)
				steps++
				pause()
			}
		})
		synctest.Wait()
		if steps != 100 || waited != 1 {
			t.Errorf("the other query has waited for %d of %d steps", waited, steps)
		}
	})
}
