package historystore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// crowded returns a log with three batches of the fleet b, far apart among those of 1,000 other fleets.
func crowded(t *testing.T) *Log {
	l := limited(t, testConfig(t), 0)
	for range 3 {
		batches := []history.NewBatch{batchOf("b", 10)}
		for i := range 1000 {
			batches = append(batches, batchOf(fmt.Sprint("other", i), 10))
		}
		commit(t, l, batches...)
	}
	return l
}

// countedSource counts the reads of a log that select fleets, and the batches of all reads.
type countedSource struct {
	*File
	reads, batches int
}

func countedFile(t *testing.T, l *Log) *countedSource {
	t.Helper()
	f, err := OpenFile(l.cfg.Path)
	wantErr(t, err, nil)
	t.Cleanup(func() { wantErr(t, f.Close(), nil) })
	return &countedSource{File: f}
}

func (s *countedSource) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	slice, err := s.File.Read(ctx, from, to, maxBytes)
	s.batches += len(slice.Batches)
	return slice, err
}

func (s *countedSource) ReadFleets(ctx context.Context, fleets []string, from, to uint64, maxBytes int) (history.Slice, error) {
	slice, err := s.File.ReadFleets(ctx, fleets, from, to, maxBytes)
	s.reads++
	s.batches += len(slice.Batches)
	return slice, err
}

func replayOf(t *testing.T, j *history.Journal, fleet string) string {
	t.Helper()
	got, r := notes{fleet: fleet}, j.NewReader(j.State().Start(), nil)
	r.OfFleet(fleet)
	for end := false; !end; {
		var err error
		if end, err = r.Read(t.Context(), &got); err != nil {
			t.Fatal(err)
		}
	}
	if r.Cursor() != j.Head() {
		t.Errorf("the reader ends at %+v, and the log at %+v", r.Cursor(), j.Head())
	}
	return got.text
}

// Covers R837.
func TestAFleetsReaderUnpacksNoOtherFleetsBatches(t *testing.T) {
	j, _ := startJournal(t, crowded(t))
	if got := replayOf(t, j, "b"); got != "bbb" || j.CacheStats().BatchesRead != 3 {
		t.Errorf("got %s from %d batches", got, j.CacheStats().BatchesRead)
	}
	if got := replayOf(t, j, "absent"); got != "" {
		t.Errorf("a fleet without events got %s", got)
	}
}

func TestExportUnpacksOnlyItsFleetsBatchesAndTheMarkers(t *testing.T) {
	l := crowded(t)
	deletion := history.Record{Kind: history.KindDelete, Fleet: "other7", Session: "other7"}
	wantErr(t, add(l, deletion), nil)
	f := func(fleets, want string, wantBatches, maxReads int) {
		t.Helper()
		source, got := countedFile(t, l), ""
		_, err := history.Export(t.Context(), source, history.Selection{Fleets: strings.Fields(fleets)}, func(r *history.Record) error {
			if slices.Contains([]string{"b", "other7", "other8"}, r.Fleet) {
				got += r.Session + " "
			}
			return nil
		}, func(why history.Gap, _ uint64) { got += string(why) })
		if err != nil || got != want || source.batches != wantBatches || source.reads > maxReads {
			t.Errorf("fleets %q: got %q from %d batches in %d reads (%v)", fleets, got, source.batches, source.reads, err)
		}
	}
	f("b", "b b b ", 1+3+1, 5)
	f("other7", "", 1+3+1, 5)
	f("other8 b", "b other8 b other8 b other8 ", 1+6+1, 8)
	f("", "b other8 b other8 b other8 ", 1+3003+1, 1)
}

// Covers R850.
func TestExportOfAFleetDoesNotRelyOnIdsOrRuns(t *testing.T) {
	f := func(change string) {
		t.Helper()
		l := crowded(t)
		l.stop() // or it would erase the deleted event
		<-l.stopped
		wantErr(t, add(l, history.Record{Kind: history.KindDelete, Fleet: "other7", Session: "other7"}), nil)
		script(t, l, change)
		got := ""
		_, err := history.Export(t.Context(), countedFile(t, l), history.Selection{Fleets: []string{"b", "other7"}}, func(r *history.Record) error {
			got += r.Session
			return nil
		}, func(why history.Gap, _ uint64) { got += string(why) })
		if err != nil || got != "bbb" {
			t.Errorf("%s: got %q (%v)", change, got, err)
		}
	}
	f("UPDATE batches SET id = 'x fother1' WHERE number = 1002")
	f("UPDATE runs SET holder = 'fc' WHERE holder = 'fb' AND first = 1002")
	f("UPDATE batches SET id = 'x fother1' WHERE number = 3004") // the marker
	f("DELETE FROM runs WHERE holder = 'd'")
}

func TestAFleetsReaderPassesNothingThatMayBeItsOwn(t *testing.T) {
	f := func(change, want string) {
		t.Helper()
		l := crowded(t)
		j, _ := startJournal(t, l)
		script(t, l, change)
		if got := replayOf(t, j, "b"); got != want {
			t.Errorf("%s: got %s, want %s", change, got, want)
		}
	}
	f("UPDATE batches SET parts = x'00' WHERE number = 1002", "b(damaged)b")
	f("UPDATE batches SET parts = x'' WHERE number = 1002", "b(damaged)b")
	f("DELETE FROM batches WHERE number = 1002", "b(damaged)b")
	f("UPDATE batches SET id = zeroblob(length(id)), parts = zeroblob(length(parts)) WHERE number = 1002", "b(damaged)b")
	f("UPDATE batches SET id = 'garbled' WHERE number = 1002", "bbb")
	f("UPDATE batches SET id = 'x fc' WHERE number = 1002", "bbb")
	f("UPDATE runs SET holder = 'fc' WHERE holder = 'fb' AND first = 1002", "bbb")
	f("UPDATE batches SET id = 'old'; DELETE FROM runs; UPDATE totals SET shares = NULL", "bbb") // as from 1.0.0
}

// Covers R832.
func TestOtherFleetsBatchesKeepAFleetsGapsApart(t *testing.T) {
	f := func(between int, want string) {
		t.Helper()
		l := limited(t, testConfig(t), 0)
		j, _ := startJournal(t, l)
		id, parts := history.Loss()
		batches := slices.Concat([]history.NewBatch{batchOf("b", 10), batchOf("b", 10)},
			slices.Repeat([]history.NewBatch{batchOf("other", 10)}, between), []history.NewBatch{{ID: id, Parts: parts}})
		commit(t, l, batches...)
		catchUp(t, j)
		script(t, l, "UPDATE batches SET parts = x'00' WHERE number = 2")
		if got := replayOf(t, j, "b"); got != want {
			t.Errorf("with %d batches between: got %s, want %s", between, got, want)
		}
	}
	f(0, "b(damaged)")
	f(1, "b(damaged)(restored)")
	f(3*runRows, "b(damaged)(restored)")
}

func TestReadsShareTheDecodedSharesUntilTheyChange(t *testing.T) {
	l := crowded(t)
	drops := func() *history.Drops {
		slice, err := l.Read(t.Context(), 5, 5, 1)
		wantErr(t, err, nil)
		return slice.Drops
	}
	if allocations := testing.AllocsPerRun(10, func() { drops() }); allocations > 200 {
		t.Errorf("a read among 1,000 fleets makes %.0f allocations", allocations)
	}
	dropRow(t, l, 2)
	if got := drops().Fleets["other0"].Batch; got != 2 {
		t.Errorf("after a drop of batch 2, a read reports %d", got)
	}
}
