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
	wakeLoops    func()               // the store's
	room         []func()             // callbacks waiting for room in the log
	waits        atomic.Bool          // room is not empty; read by other loops
	retry        loop.Timer           // polls for room
	spare        []*aep.Event         // empty; see SubmitOne
	sparePending []*pendingSubmission // spare ones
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

// results carries answers from other goroutines to a loop in order, with one
// post for many. The journal's budget and the other loops' mailboxes bound it.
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

// addResult is OnLoop for a caller that sees to postResults.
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

// Drain implements loop.Drainer. It runs results for as long as a turn may take, and leaves the
// others to the next. A commit can release the held input of thousands of events, and a
// question must not wait until all of that is parsed. Results have a budget of their own,
// because under load the fan-out uses up the turn's.
func (w *Worker) Drain(time.Time) (more bool) {
	r := &w.results
	if len(r.taken) == 0 {
		return false
	}
	deadline := w.Loop().Now().Add(loop.PassBudget)
	for n := 1; r.next < len(r.taken); n++ { // a result may read the loop's mail, and so get here again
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
