package history

import (
	"fmt"
	"testing"
	"time"
)

// One old batch of blue keeps the log's first number at 1.
//
// Covers R1818.
func TestANoisyFleetBehindAnOldBatchIsForgotten(t *testing.T) {
	const batches = 4000
	state := State{First: 1, MaxBytes: 1 << 20, MaxAge: time.Hour, Drops: new(Drops)}
	var x index
	var l ledger
	x.reset(state, false, nil)
	x.maxPairs = 1 << 30 // as with a catalog
	l.reset(state, nil)
	records, text := []Record{{Fleet: "blue", Text: []byte("x")}}, make([]byte, 4000)
	for i := range 100 {
		records = append(records, Record{Fleet: "green", Session: fmt.Sprint(i), Text: text})
	}
	for number := uint64(1); number <= batches; number++ {
		end := Cursor{Batch: number, Time: time.Now().UnixMilli()}
		x.add(end, records)
		l.add(end, records)
	}
	early := l.trim(1, &Drops{Fleets: map[string]Drop{"green": {Batch: batches}}})
	if early.fleet != "green" || early.events < 99*batches || len(l.runs) > 2 {
		t.Errorf("the ledger has %d runs, and reports %+v", len(l.runs), early)
	}
	if len(x.segments) > minBoundedBytes/segmentLogBytes || len(x.spans) > minBoundedBytes/spanLogBytes || x.spans[0].first != 1 {
		t.Errorf("the index has %d segments and %d spans", len(x.segments), len(x.spans))
	}
	if batch, known := x.next([]uint32{hashOf("")}, 1); batch != 1 || known {
		t.Errorf("a reader goes on at %d; the index claims to know: %t", batch, known)
	}
}
