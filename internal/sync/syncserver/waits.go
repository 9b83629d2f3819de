package syncserver

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// waits lists the waiters by owner (S52). A waiter is registered before its
// page is read, so it misses no commit: a notice removes the owner's waiters
// and makes them read again.
type waits struct {
	limit    int64
	sleeping atomic.Int64 // waiters that found no events; at most limit

	// Guarded by mu. Nothing else is locked meanwhile.
	mu      sync.Mutex
	owners  map[string]*waiter // head of each owner's list
	stopped bool
}

// wakes holds one loop's new and woken waiters, which need to read a page.
type wakes struct {
	// Guarded by waits.mu.
	fresh []*waiter // woken since the last takeWoken
	told  bool      // takeWoken has been posted to the loop

	// Owned by the loop.
	queue   []*waiter // waiting for a job
	reading int       // running jobs
}

func (ws *waits) init(limit int64) { ws.limit, ws.owners = limit, map[string]*waiter{} }

// enter registers wt for its owner's notices. Only on wt's loop.
func (ws *waits) enter(wt *waiter) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	wt.woken = false
	wt.asleep = false
	wt.entered = true
	wt.prev, wt.next = nil, ws.owners[wt.auth.Owner]
	if wt.next != nil {
		wt.next.prev = wt
	}
	ws.owners[wt.auth.Owner] = wt
}

// leave unregisters wt. Only on wt's loop.
func (ws *waits) leave(wt *waiter) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	wt.asleep = false
	if !wt.entered {
		return
	}
	wt.entered = false
	if wt.next != nil {
		wt.next.prev = wt.prev
	}
	switch {
	case wt.prev != nil:
		wt.prev.next = wt.next
	case wt.next != nil:
		ws.owners[wt.auth.Owner] = wt.next
	default:
		delete(ws.owners, wt.auth.Owner)
	}
	wt.prev, wt.next = nil, nil
}

// sleep puts wt to sleep, unless a notice arrived since it was registered. Only
// on wt's loop.
func (ws *waits) sleep(wt *waiter) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	wt.asleep = !wt.woken && !ws.stopped
	return wt.asleep
}

// cancelSleep ends wt's sleep, so that nothing else wakes it, and reports
// whether it was asleep. Only on wt's loop.
func (ws *waits) cancelSleep(wt *waiter) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	slept := wt.asleep
	wt.asleep = false
	return slept
}

// takeSlot counts one more sleeping waiter, or reports false at the limit.
func (ws *waits) takeSlot() bool {
	if ws.sleeping.Add(1) <= ws.limit {
		return true
	}
	ws.sleeping.Add(-1)
	return false
}

func (ws *waits) unseat() { ws.sleeping.Add(-1) }

func (ws *waits) isStopped() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.stopped
}

// Notify wakes the waiters of the notice's owner. Any goroutine; it does not
// block.
func (s *Surface) Notify(n syncstore.Notice) {
	s.waits.mu.Lock()
	tell := s.waits.wake(n.Owner, nil)
	s.waits.mu.Unlock()
	s.tell(tell)
}

// StopWaiting ends all current and future waits as if they had timed out,
// because a wait can outlast a graceful shutdown. Any goroutine.
func (s *Surface) StopWaiting() {
	s.waits.mu.Lock()
	s.waits.stopped = true
	var tell []*worker
	for owner := range s.waits.owners {
		tell = s.waits.wake(owner, tell)
	}
	s.waits.mu.Unlock()
	s.tell(tell)
}

// wake removes an owner's waiters, and appends to tell the workers that still
// need a signal. The caller holds mu.
func (ws *waits) wake(owner string, tell []*worker) []*worker {
	first := ws.owners[owner]
	if first == nil {
		return tell
	}
	delete(ws.owners, owner)
	for wt := first; wt != nil; {
		next := wt.next
		wt.prev = nil
		wt.next = nil
		wt.entered = false
		wt.woken = true
		if wt.asleep {
			wt.asleep = false
			k := &wt.w.wakes
			k.fresh = append(k.fresh, wt)
			if !k.told {
				k.told = true
				tell = append(tell, wt.w)
			}
		}
		wt = next
	}
	return tell
}

func (s *Surface) tell(workers []*worker) {
	for _, w := range workers {
		w.Loop().PostOrLater(func() { s.takeWoken(w) })
	}
}

const (
	// wakeJobs limits each loop's jobs for waiters, so that thousands arriving or
	// waking at once do not fill the pool.
	wakeJobs = 4
	// wakeSlice is how many waiters one turn answers without a job: about 0.5 ms.
	wakeSlice = 64
)

// takeWoken queues the waiters woken since the last call. Loop only.
func (s *Surface) takeWoken(w *worker) {
	k := &w.wakes
	s.waits.mu.Lock()
	k.queue = append(k.queue, k.fresh...)
	clear(k.fresh)
	k.fresh = k.fresh[:0]
	k.told = false
	s.waits.mu.Unlock()
	s.nextWoken(w)
}

// queueRead queues wt for a read. Loop only.
func (s *Surface) queueRead(wt *waiter) {
	wt.w.wakes.queue = append(wt.w.wakes.queue, wt)
	s.nextWoken(wt.w)
}

// nextWoken starts reads for queued waiters, up to wakeJobs. Loop only.
func (s *Surface) nextWoken(w *worker) {
	k := &w.wakes
	stopped := s.waits.isStopped()
	for n := 0; len(k.queue) > 0 && k.reading < wakeJobs; n++ {
		if n == wakeSlice {
			w.Loop().Later(func() { s.nextWoken(w) })
			return
		}
		wt := k.queue[0]
		k.queue[0] = nil
		k.queue = k.queue[1:]
		switch {
		case wt.over:
		case stopped:
			wt.answerNothing()
		default:
			if wt.readPage(func() { k.reading--; s.nextWoken(w) }) {
				k.reading++
			}
		}
	}
	if len(k.queue) == 0 {
		k.queue = nil
	}
}
