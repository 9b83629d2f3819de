package derived_test

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// storeIndexSampling is the number of batches after which the index is measured again.
const storeIndexSampling = 256

// Covers R845.
func TestSummariesLeaveRoomForTheIndex(t *testing.T) {
	aeptest.WithPaging(t, func(t *testing.T, r aeptest.PagingRig) {
		for seq := range storeIndexSampling {
			r.Append(aeptest.Typed(seq, "progress.status", ""))
		}
		budget, index := r.Hub.Summaries, r.Journal.IndexBytes()
		if got, want := budget.Limit()+index, int64(1<<30)/16; index == 0 || got != want {
			t.Errorf("index and summaries may take %d bytes, want %d", got, want)
		}
	})
}
