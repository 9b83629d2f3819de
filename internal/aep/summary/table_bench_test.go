package summary_test

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

func BenchmarkSummarize(b *testing.B) {
	r := aeptest.NewRig(b, 1<<20)
	f := r.Hub.StoredFleet(auth.DefaultFleet)
	ev := aeptest.Parsed(b, aeptest.Typed(0, "progress.status", ""))
	w := summary.Write{Event: ev, Pos: 1, Millis: 1}
	b.ReportAllocs()
	for b.Loop() {
		f.Summaries.Add(w)
	}
}
