package summary

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Covers R3241, R3242.
func TestTheIndexOffersOnlyAUsersOwnSummaryAndShrinksWithTheTable(t *testing.T) {
	const blocks = 4
	table := NewSet().NewTable("", nil)
	for i := range blocks * blockSessions {
		if i == 700 {
			table.indexMemory(true) // the others add themselves
		}
		var scanner aep.Scanner
		const text = `{"aep":"0.1","id":"e","type":"run.started","time":"t","source":"x","agent":"a","session":"s%d","seq":0,"user":%[1]d}`
		if err := scanner.Scan(fmt.Appendf(nil, text, i)); err != nil {
			t.Fatal(err)
		}
		ev, _ := scanner.Event()
		table.Add(Write{Event: ev, Pos: stream.Pos(i + 1)})
	}
	filter, _ := aep.ParseFilter([]byte(`{"type":"run.*","user":[7,2000]}`))
	pauses, candidates := 0, 0
	found := slices.Collect(table.Matching(filter, func() { pauses++ }))
	for _, b := range table.inMemory.blocks {
		offsets, _ := b.postings.Select(nil, filter.Candidates(), 0)
		candidates += len(offsets)
	}
	if len(found) != 2 || candidates != 2 || pauses != blocks || table.IndexBytes() == 0 {
		t.Errorf("found %v among %d candidates, with %d pauses and %d bytes", found, candidates, pauses, table.IndexBytes())
	}
	table.TrimTo(table.Bytes() / 3)
	if bytes := table.IndexBytes(); bytes != 0 {
		t.Errorf("an index of mostly dropped summaries keeps %d bytes", bytes)
	}
}
