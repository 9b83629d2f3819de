package postings

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// sampleList has 512 events, each with twelve common keys and four of its own.
func sampleList(b *Builder) *List {
	b.Reset()
	for i := range 512 {
		b.Add(i, []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, rand.Uint64(), rand.Uint64(), rand.Uint64(), rand.Uint64()})
	}
	return b.Build()
}

func BenchmarkBuild(b *testing.B) {
	b.ReportAllocs()
	var builder Builder
	for b.Loop() {
		sampleList(&builder)
	}
	b.ReportMetric(float64(sampleList(&builder).Bytes())/512, "B/event")
}

func BenchmarkSelectNothing(b *testing.B) {
	l := sampleList(new(Builder))
	for _, n := range []int{1, 4096} {
		b.Run(fmt.Sprint("keys=", n), func(b *testing.B) {
			sets := [][]uint64{{1}, nil}
			for range n {
				sets[1] = append(sets[1], rand.Uint64())
			}
			b.ReportAllocs()
			for b.Loop() {
				l.Select(nil, sets, 0)
			}
		})
	}
}
