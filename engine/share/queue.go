package share

import "container/heap"

// Queue orders items so that every flow gets the same share of their cost. An item is due
// when its flow has paid for it, counted from the last item that was taken. So a cheap
// item of an idle flow goes first, and being idle earns no credit. This is self-clocked
// fair queueing (Golestani, 1994). A flow's items keep their order.
//
// The zero value is an empty queue. Its owner bounds it.
type Queue[T any] struct {
	items  dueHeap[T]
	now    int64 // when the last item that was taken was due
	pushed uint64
}

// Flow is one holder's account in one Queue. The zero value has cost nothing.
type Flow struct{ paidUntil int64 }

// Push adds an item that will cost f so much, in any unit.
func (q *Queue[T]) Push(f *Flow, cost int64, item T) {
	q.Charge(f, cost)
	q.pushed++
	heap.Push(&q.items, dueItem[T]{f.paidUntil, q.pushed, item})
}

// Charge adds to f a cost that did not wait here, or that was not known at Push. It
// delays the items that f pushes later.
func (q *Queue[T]) Charge(f *Flow, cost int64) { f.paidUntil = max(f.paidUntil, q.now) + cost }

// Lead returns how much f has cost beyond the last item that was taken.
func (q *Queue[T]) Lead(f *Flow) int64 { return max(f.paidUntil-q.now, 0) }

// Pop takes the item that is due first. The queue must not be empty.
func (q *Queue[T]) Pop() T {
	first := heap.Pop(&q.items).(dueItem[T])
	q.now = max(q.now, first.due)
	return first.item
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return len(q.items) }

type dueItem[T any] struct {
	due    int64
	serial uint64
	item   T
}

// dueHeap implements heap.Interface.
type dueHeap[T any] []dueItem[T]

func (h dueHeap[T]) Len() int      { return len(h) }
func (h dueHeap[T]) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *dueHeap[T]) Push(x any)   { *h = append(*h, x.(dueItem[T])) }

func (h dueHeap[T]) Less(i, j int) bool {
	return h[i].due < h[j].due || (h[i].due == h[j].due && h[i].serial < h[j].serial)
}

func (h *dueHeap[T]) Pop() any {
	last := len(*h) - 1
	item := (*h)[last]
	(*h)[last] = dueItem[T]{}
	*h = (*h)[:last]
	return item
}
