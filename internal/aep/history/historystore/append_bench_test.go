package historystore

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// BenchmarkAppend measures one synced commit.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{2 << 10, 48 << 10} {
		b.Run(fmt.Sprint("bytes=", size), func(b *testing.B) {
			l, err := Open(Config{Path: filepath.Join(b.TempDir(), FileName), MaxBytes: 1 << 30})
			if err != nil {
				b.Fatal(err)
			}
			defer l.Close()
			groups := []history.Group{history.Pack([]history.Record{event("s", size)})}
			b.ReportAllocs()
			for id := 0; b.Loop(); id++ {
				if _, err := l.Append(b.Context(), strconv.Itoa(id), groups); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkAppendAmongFleets measures a small commit and a small read in a full log, without the sync.
func BenchmarkAppendAmongFleets(b *testing.B) {
	for _, fleets := range []int{10, 1000, 10_000} {
		l, err := Open(Config{Path: filepath.Join(b.TempDir(), FileName), MaxBytes: 16 << 20, NoSync: true})
		if err != nil {
			b.Fatal(err)
		}
		defer l.Close()
		groups := []history.Group{history.Pack([]history.Record{event("s", 400)})}
		var last uint64
		commit := func(rows int) {
			batches := make([]history.NewBatch, rows)
			for i := range batches {
				n := int(last) + i
				batches[i] = history.NewBatch{ID: strconv.Itoa(n), Fleet: fmt.Sprint("customer-", n*7919%fleets), Parts: groups}
			}
			if last, err = l.AppendEach(b.Context(), batches); err != nil {
				b.Fatal(err)
			}
		}
		for range 50 {
			commit(1000)
		}
		b.Run(fmt.Sprint("commit/fleets=", fleets), func(b *testing.B) {
			for b.Loop() {
				commit(1)
			}
		})
		b.Run(fmt.Sprint("read/fleets=", fleets), func(b *testing.B) {
			for b.Loop() {
				if _, err := l.Read(b.Context(), last, last, 1<<10); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkSave measures one part of a checkpoint, and the append that waits for it.
func BenchmarkSave(b *testing.B) {
	l, err := Open(Config{Path: filepath.Join(b.TempDir(), FileName), MaxBytes: 1 << 30})
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	if err := l.Clear(b.Context(), 1); err != nil {
		b.Fatal(err)
	}
	part := history.Part{CheckpointID: 1}
	for i := range 96 {
		key := history.ItemKey{Kind: history.ItemSummary, Name: strconv.Itoa(i)}
		part.Items = append(part.Items, history.Item{ItemKey: key, Data: make([]byte, 1<<10)})
	}
	record := event("s", 48<<10)
	for b.Loop() {
		if err := errors.Join(l.Save(b.Context(), part), add(l, record)); err != nil {
			b.Fatal(err)
		}
	}
}
