package listing

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

type countedBatches struct {
	batchReader
	records map[uint64][]history.Record
	reads   int
}

func (b *countedBatches) EventsIn(_ context.Context, batch uint64, visit func(*history.Record)) error {
	b.reads++
	for i := range b.records[batch] {
		visit(&b.records[batch][i])
	}
	return nil
}

func TestAPageReadsEachBatchOnce(t *testing.T) {
	batches := &countedBatches{records: map[uint64][]history.Record{}}
	p := newSincePage(Query{Filter: new(aep.Filter), Count: 100}, batches, nil, nil)
	for i := range 100 { // in turn from two batches, and from one that is gone
		name, at := fmt.Sprint("s", i), history.Cursor{Batch: uint64(1 + i%3), Index: uint32(i)}
		c := &candidate{description: summary.Description{Last: summary.PlaceOf(at)}}
		p.candidates, p.stored[storedPlace{"blue", name, c.description.Last}] = append(p.candidates, c), c
		if at.Batch < 3 {
			text := relaytest.Event{Session: name, Type: "run.started"}.JSON()
			batches.records[at.Batch] = append(batches.records[at.Batch], history.Record{Fleet: "blue", Session: name, Text: []byte(text), After: at})
		}
	}
	for i, c := range p.candidates {
		if c.members == nil {
			if err := p.readBatchOf(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		if found := bytes.Contains(c.members, fmt.Appendf(nil, `"s%d"`, i)); found != (i%3 < 2) {
			t.Errorf("session %d is listed as %s", i, c.members)
		}
	}
	if batches.reads != 3 {
		t.Errorf("three batches took %d reads", batches.reads)
	}
}
