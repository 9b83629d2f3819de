package history

import (
	"container/heap"
	"container/list"
	"context"
	"sync"
	"time"
)

// jobQueue identifies one of the queues in which a fleet's reads of the history wait. The queues
// that have jobs share the fleet's time, so none waits for another to become empty (R3113).
type jobQueue int

const (
	queueOther    jobQueue = iota // jobs that are no Reader's, in order
	queueNear                     // readers near the head, in order
	queueAlone                    // readers that scan by themselves, in order
	queueFurthest                 // all other readers, the one furthest back first
	queueLongest                  // the same readers, in order, so that none starves
	queueNewest                   // those of them that have just begun, the latest first
	queueCount
)

// queueCosts weights the time that each queue's jobs take. The last two queues get a smaller
// share, because they move single readers ahead of the others who are catching up. The blocks
// that such a reader loads may leave the cache before the others need them.
var queueCosts = [queueCount]time.Duration{1, 1, 1, 1, 8, 8}

// patience is how long queueFurthest must have had jobs without a pause before
// queueLongest and queueNewest get any time. A short backlog is cleared soonest if
// the reader furthest back always goes first.
const patience = 100 * time.Millisecond

// job is work that waits for its fleet's turn.
type job struct {
	run   func(context.Context)
	queue jobQueue // at most queueFurthest
	place uint64   // in queueFurthest, the lowest goes first
	isNew bool     // in queueFurthest, it waits in queueNewest too

	// Guarded by the order's mu.
	serial   uint64
	index    int // in the heap
	elements [queueCount]*list.Element
}

// order holds the waiting jobs of one fleet. The zero value is empty. Any goroutine.
type order struct {
	convoy convoy // has its own lock

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	lists    [queueCount]list.List // all but queueFurthest
	furthest jobHeap
	busyFrom time.Time                 // when furthest was last empty
	used     [queueCount]time.Duration // weighted, and at least now: an idle queue earns no credit
	now      time.Duration             // what the queue that was chosen last had used
	pushed   uint64
}

func (o *order) push(j *job) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if j.queue != queueFurthest {
		j.elements[j.queue] = o.lists[j.queue].PushBack(j)
		return
	}
	if len(o.furthest) == 0 {
		o.busyFrom = time.Now()
	}
	o.pushed++
	j.serial = o.pushed
	heap.Push(&o.furthest, j)
	j.elements[queueLongest] = o.lists[queueLongest].PushBack(j)
	if j.isNew {
		j.elements[queueNewest] = o.lists[queueNewest].PushFront(j)
	}
}

// pop takes the first job of the queue that has used least time. There must be one.
func (o *order) pop() (next *job, from jobQueue) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for l := range queueCount {
		o.used[l] = max(o.used[l], o.now)
		if j := o.firstLocked(l); j != nil && (next == nil || o.used[l] < o.used[from]) {
			next, from = j, l
		}
	}
	o.now = o.used[from]
	for l, e := range next.elements {
		if e != nil {
			o.lists[l].Remove(e)
		}
	}
	if next.queue == queueFurthest {
		heap.Remove(&o.furthest, next.index)
	}
	return next, from
}

func (o *order) firstLocked(l jobQueue) *job {
	if l == queueFurthest && len(o.furthest) > 0 {
		return o.furthest[0]
	}
	if e := o.lists[l].Front(); e != nil && (l < queueFurthest || time.Since(o.busyFrom) >= patience) {
		return e.Value.(*job)
	}
	return nil
}

// charge counts a job's time, which a coarse clock may give as 0, for the queue that chose it.
func (o *order) charge(l jobQueue, took time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.used[l] += queueCosts[l] * max(took, time.Microsecond)
}

// jobHeap implements heap.Interface.
type jobHeap []*job

func (h jobHeap) Len() int { return len(h) }

func (h jobHeap) Less(i, j int) bool {
	return h[i].place < h[j].place || (h[i].place == h[j].place && h[i].serial < h[j].serial)
}

func (h jobHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *jobHeap) Push(x any) {
	j := x.(*job)
	j.index = len(*h)
	*h = append(*h, j)
}

func (h *jobHeap) Pop() any {
	last := len(*h) - 1
	j := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return j
}
