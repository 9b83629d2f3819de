package stream

import (
	"slices"
	"sync"
	"testing"
)

type keyedEvent struct {
	Event
	keys func(dst []uint64) []uint64
}

func (e keyedEvent) AppendKeys(dst []uint64) []uint64 { return e.keys(dst) }

func appendKeyed(l *Log, n int, keys func(dst []uint64) []uint64) {
	for range n {
		l.Append(NewEntry(keyedEvent{keys: keys}, nil))
	}
}

func TestPostingsAreBuiltOnceAndFreed(t *testing.T) {
	l, asked := NewLog(64, 1<<20), 0
	count := func(dst []uint64) []uint64 { asked++; return append(dst, 1) }
	appendKeyed(l, 20, count)
	if l.Postings(7, 21, true).List != nil || asked != 0 {
		t.Fatal("appending, or passing two entries, has built postings")
	}
	first, second := l.Postings(1, 21, true), l.Postings(3, 21, false)
	if !first.Built || second.Built || first.List != second.List || asked != 8 {
		t.Fatalf("%+v, then %+v, from %d events", first, second, asked)
	}
	if !l.SweepPostings() || l.SweepPostings() {
		t.Error("postings must outlast exactly one sweep")
	}
	l.Postings(1, 21, true)
	appendKeyed(l, 64, count)
	if n := l.PostingsBytes(); n != 0 {
		t.Errorf("%d bytes for entries that are gone", n)
	}
}

func TestPostingsHaveABound(t *testing.T) {
	l, key := NewLog(1024, 1<<20), uint64(0)
	appendKeyed(l, 1024, func(dst []uint64) []uint64 {
		for range 100 {
			key++
			dst = append(dst, key)
		}
		return dst
	})
	b := l.Postings(1, l.Next(), true)
	most := int64(minPostingsBytes + b.List.Bytes())
	for b.End < l.Next() {
		b = l.Postings(b.End, l.Next(), true)
	}
	if b.List != nil || l.PostingsBytes() > most {
		t.Errorf("%d bytes, at most %d", l.PostingsBytes(), most)
	}
}

func TestNobodyWaitsForABuildOrSuffersItsPanic(t *testing.T) {
	l := NewLog(64, 1<<20)
	var meanwhile Block
	appendKeyed(l, 1, func([]uint64) []uint64 {
		meanwhile = l.Postings(1, 2, true)
		panic("no keys")
	})
	got, _ := l.Postings(1, 2, true).List.Select(nil, [][]uint64{{7}}, 0)
	if meanwhile != (Block{Base: 1, End: 2}) || len(got) != 1 {
		t.Errorf("another reader got %+v; candidates %v", meanwhile, got)
	}
}

func TestPostingsMissNothingWhileTheLogTurnsOver(t *testing.T) {
	l := NewLog(64, 1<<20)
	const end = 20_000
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for p := Pos(1); p < end-1; {
				p = max(p, l.Oldest())
				if p >= l.Next() {
					p = 1
					l.SweepPostings()
					continue
				}
				b := l.Postings(p, l.Next(), true)
				for ; b.List != nil && p < b.End; p++ {
					if got, _ := b.List.Select(nil, [][]uint64{{uint64(p)}}, 0); !slices.Contains(got, uint16(p-b.Base)) {
						t.Errorf("%d is no candidate in %+v", p, b)
					}
				}
				p = b.End
			}
		})
	}
	for p := uint64(1); p < end; p++ {
		appendKeyed(l, 1, func(dst []uint64) []uint64 { return append(dst, p) })
	}
	readers.Wait()
}
