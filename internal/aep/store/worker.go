package store

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
)

// Worker is what the store has for each loop. Owned by that loop.
type Worker struct {
	*serve.Worker
	wakeLoops    func()               // Store.Wake, bound once
	room         []func()             // callbacks waiting for room in the log
	waits        atomic.Bool          // room is not empty; read by other loops
	retry        loop.Timer           // polls for room
	spare        []*aep.Event         // empty; see SubmitOne
	sparePending []*pendingSubmission // free list
	run          entryRun             // empty; see ingestSome
	turn         senderTurn           // see submitReleased
	results      results              // has its own lock
	flushDue     bool                 // a flush of the journal is posted

	lowLatency map[*serve.Peer]struct{} // see NoteLowLatency
	trends     map[*Reader]trend        // see Behind
}

// Attach returns a worker for each of the loops' own, in the same order. Call it once,
// before serving.
func (s *Store) Attach(workers []*serve.Worker) []*Worker {
	var sets []*fanout.Set
	for _, w := range workers {
		own := &Worker{Worker: w, wakeLoops: s.Wake, lowLatency: map[*serve.Peer]struct{}{}}
		own.retry.Fire = func() { s.resumeWaiting(own) }
		w.Set().OnProgress = s.onProgress
		w.Set().IsFlood = s.admission.detector.isNoisy
		w.Loop().AddDrainer(own)
		s.workers = append(s.workers, own)
		sets = append(sets, w.Set())
	}
	s.waker = fanout.NewWaker(sets)
	return s.workers
}

// results is a queue of callbacks that other goroutines pass to a loop. They run in order, and
// many share one message in the loop's mailbox. The queue needs no limit of its own: the
// journal's budget and the other loops' mailboxes bound it.
type results struct {
	mu     sync.Mutex
	queue  []func()
	posted bool

	// Owned by the loop.
	taken []func() // from queue
	next  int      // the first of taken that has not run
}

// OnLoop runs f on w's loop. Any goroutine.
func (w *Worker) OnLoop(f func()) {
	w.addResult(f)
	w.postResults()
}

// addResult queues f without notifying the loop. The caller must make sure that postResults
// follows.
func (w *Worker) addResult(f func()) {
	w.results.mu.Lock()
	defer w.results.mu.Unlock()
	w.results.queue = append(w.results.queue, f)
}

func (w *Worker) postResults() {
	w.results.mu.Lock()
	due := len(w.results.queue) > 0 && !w.results.posted
	w.results.posted = w.results.posted || due
	w.results.mu.Unlock()
	if due {
		w.Loop().PostOrLater(w.runResults)
	}
}

func (w *Worker) runResults() {
	r := &w.results
	r.mu.Lock()
	if len(r.taken) == 0 {
		r.taken, r.queue = r.queue, r.taken
	} else {
		r.taken = append(slices.Delete(r.taken, 0, r.next), r.queue...)
		r.next = 0
		clear(r.queue)
		r.queue = r.queue[:0]
	}
	r.posted = false
	r.mu.Unlock()
	w.Drain(time.Time{})
}

// resultsPerLook is how many results run between two readings of the clock.
const resultsPerLook = 4

// Drain implements loop.Drainer. It runs queued callbacks for one time budget, and leaves the
// others to the loop's next turn. One commit can resume sockets with thousands of buffered
// events, and an agent's question to a person must not wait until all of those are parsed.
// Drain ignores the turn's deadline and starts a budget of its own, because under load the
// fan-out has already used up the turn's.
func (w *Worker) Drain(time.Time) (more bool) {
	r := &w.results
	if len(r.taken) == 0 {
		return false
	}
	deadline := w.Loop().Now().Add(loop.PassBudget)
	for n := 1; r.next < len(r.taken); n++ { // a callback may read the loop's mailbox, and so re-enter Drain
		if n%resultsPerLook == 0 && w.Loop().Now().After(deadline) {
			return true
		}
		f := r.taken[r.next]
		r.taken[r.next] = nil
		r.next++
		w.Loop().Contain(f)
	}
	r.taken, r.next = r.taken[:0], 0
	if cap(r.taken) > maxSparePending {
		r.taken = nil
	}
	return false
}
