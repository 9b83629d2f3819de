package timeline

import (
	"cmp"
	"container/heap"
	"slices"
)

// kept holds a builder's items so that the earliest can be dropped, whatever the
// order of the input.
type kept struct {
	placed, floating itemHeap // with and without a position
	added            int
}

func (k *kept) add(i *item) {
	i.arrival = k.added
	k.added++
	if i.hasSeq {
		heap.Push(&k.placed, i)
	} else {
		heap.Push(&k.floating, i)
	}
}

// dropEarliest removes and returns the earliest item. There must be one.
func (k *kept) dropEarliest() *item {
	if len(k.placed) == 0 || (len(k.floating) > 0 && !k.floating[0].time.After(k.placed[0].time)) {
		return heap.Pop(&k.floating).(*item)
	}
	return heap.Pop(&k.placed).(*item)
}

// compareItems orders two items that both have a position, or both have none.
func compareItems(a, b *item) int {
	if c := cmp.Or(cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.seq, b.seq)); c != 0 && a.hasSeq {
		return c
	}
	return cmp.Or(a.time.Compare(b.time), cmp.Compare(a.source, b.source), cmp.Compare(a.id, b.id), cmp.Compare(a.arrival, b.arrival))
}

// itemHeap implements heap.Interface, with the earliest item on top.
type itemHeap []*item

func (h itemHeap) sorted() []*item { return slices.SortedFunc(slices.Values(h), compareItems) }

func (h itemHeap) Len() int           { return len(h) }
func (h itemHeap) Less(i, j int) bool { return compareItems(h[i], h[j]) < 0 }
func (h itemHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *itemHeap) Push(i any)        { *h = append(*h, i.(*item)) }

func (h *itemHeap) Pop() any {
	n := len(*h) - 1
	last := (*h)[n]
	*h = slices.Delete(*h, n, n+1)
	return last
}
