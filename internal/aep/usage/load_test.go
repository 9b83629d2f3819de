package usage

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	yearFleets = 10
	yearDays   = 400
)

// storedYear returns a checkpoint in which each fleet has used two models on each day.
func storedYear() (itemStore, *NodeTotals) {
	s := NewNodeTotals(yearDays, noon)
	for fleet := range yearFleets {
		for day := range yearDays {
			for i, model := range []string{"a-large-model", "a-small-model"} {
				spend(s.Of(fmt.Sprint(fleet)), uint64(2*day+i+1), day+1-yearDays, Names{"shop", "alice", "codex", model, "USD"})
			}
		}
	}
	s.Fit(noon)
	saved := itemStore{}
	saved.save(s)
	return saved, s
}

// read collects a copy of each item, as a read of a file does.
func (sh itemStore) read(s *NodeTotals) *Incoming {
	in := s.Collect()
	for key, data := range sh {
		in.Add(history.Item{ItemKey: key, Data: bytes.Clone(data)})
	}
	return in
}

func liveBytes() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func memoryOf(s *NodeTotals) (all Memory) {
	for _, b := range s.all() {
		m := b.Memory()
		all.Heap += m.Heap
		all.Charged += m.Charged
	}
	return all
}

// Covers R4480 and R4481.
func TestLoadingTakesNoMoreThanHolding(t *testing.T) {
	saved, _ := storedYear()
	s := NewNodeTotals(yearDays, noon)
	empty := liveBytes()
	in := saved.read(s)
	collected := liveBytes() - empty
	s.Load(in, 1<<40)
	held := liveBytes() - empty
	if collected > held {
		t.Errorf("reading takes %d bytes, and holding %d", collected, held)
	}
	m := memoryOf(s)
	if m.Heap < held*9/10 || m.Heap > held*11/10 {
		t.Errorf("the totals take %d bytes, and count %d", held, m.Heap)
	}
	if want := ChargeFor(s.SizeOf(saved.items())); m.Charged != want {
		t.Errorf("%d bytes are charged, want the data and 256 for each day: %d", m.Charged, want)
	}

	again := saved.read(s)
	if extra := liveBytes() - empty - held; extra > held/4 {
		t.Errorf("reading them again takes %d bytes beside %d", extra, held)
	}
	s.Load(again, 1<<40)
	if n := saved.save(s); n != 1 {
		t.Errorf("the next save has %d items, want only the extent", n)
	}
}

// Covers R4482.
func TestExpiredDaysAreRemovedWithoutBeingLoaded(t *testing.T) {
	saved, _ := storedYear()
	s := NewNodeTotals(1, noon)
	if loaded := s.Load(saved.read(s), 1<<40); loaded.NeedsRecount() {
		t.Errorf("loaded %+v", loaded)
	}
	for date, stored := range s.Of("0").stored {
		if date != today && len(stored.outline)+len(stored.get(0)) > 0 {
			t.Fatalf("memory has the data of %v", date)
		}
	}
	saved.save(s)
	if want := 1 + 2*yearFleets; len(saved) != want {
		t.Errorf("%d items are left, want %d", len(saved), want)
	}
}

// Covers R4480.
func TestTheCheckpointAndTheBucketShareAnOutline(t *testing.T) {
	saved, writer := storedYear()
	writer.UseBucket(true)
	var pulled Pulled
	_ = writer.Push(Progress{}, true, func(it history.Item) error {
		pulled.Items = append(pulled.Items, it)
		return nil
	})
	saved.save(writer) // without the pages

	s := NewNodeTotals(yearDays, noon)
	s.UseBucket(true)
	s.Load(saved.read(s), 1<<40)
	s.LoadBucket(pulled, "", 1<<40)
	b := s.Of("0")
	if d := b.days[today]; len(d.pages) != 1 || &d.outline[0] != &b.stored[today].outline[0] {
		t.Errorf("the day has %d pages, or an outline of its own", len(d.pages))
	}
	for _, it := range pulled.Items {
		if it.Data != nil {
			t.Fatalf("the bucket's copy of %v is still in memory", it.ItemKey)
		}
	}
}
