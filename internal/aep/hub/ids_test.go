package hub

import (
	"fmt"
	"testing"
)

// A start that salvages a damaged checkpoint loads its clock without its runs.
//
// Covers R1603 and R1605.
func TestIDsRollBackAfterAStartWithoutTheirRuns(t *testing.T) {
	for _, salvagedClock := range []uint64{0, 40, runIDs - 2, runIDs, 3*runIDs + 40} {
		t.Run(fmt.Sprint(salvagedClock), func(t *testing.T) {
			var first, next ReportedIDs
			if err := first.Load(salvagedClock, nil); err != nil {
				t.Fatal(err)
			}
			first.Add("a.otel", "before the mark")
			mark := first.Clock()
			first.Add("a.otel", "after it")

			runs := map[uint64][]byte{}
			for _, run := range first.Cut(true) {
				runs[run] = first.Item(run).Data
			}
			if err := next.Load(mark, runs); err != nil {
				t.Fatal(err)
			}
			if !next.Has("a.otel", "before the mark") {
				t.Error("an id from before the mark is forgotten")
			}
			if next.Has("a.otel", "after it") {
				t.Error("the replay would skip an event from after the mark")
			}
		})
	}
}
