package store

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
)

// Worker is what the store has for each loop. Owned by that loop.
type Worker struct {
	*serve.Worker
	ringAll  func()       // the store's
	room     []func()     // callbacks waiting for room in the log
	waits    atomic.Bool  // room is not empty; read by other loops
	retry    loop.Timer   // polls for room
	spare    []*aep.Event // empty; see SubmitOne
	pendings []*pending   // spare ones
	run      entryRun     // empty; see ingestSome
	turn     senderTurn   // see submitReleased
	results  results      // has its own lock
	flushDue bool         // a flush of the journal is posted

	lowLatency map[*serve.Peer]struct{} // see NoteLowLatency
	trends     map[*Reader]trend        // see Behind
}

// Attach returns a worker for each of the loops' own, in the same order. Call it once,
// before serving.
func (s *Store) Attach(workers []*serve.Worker) []*Worker {
	var sets []*fanout.Set
	for _, w := range workers {
		own := &Worker{Worker: w, ringAll: s.Ring, lowLatency: map[*serve.Peer]struct{}{}}
		own.retry.Fire = func() { s.resumeWaiting(own) }
		w.Set().OnProgress = s.onProgress
		w.Set().IsFlood = s.valves.detector.isFlood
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

	spare []func() // an empty queue; owned by the loop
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
	w.results.mu.Lock()
	queue := w.results.queue
	w.results.queue = w.results.spare
	w.results.posted = false
	w.results.mu.Unlock()
	w.results.spare = nil // a result may read the loop's mail, and so get here again
	for _, f := range queue {
		w.Loop().Contain(f)
	}
	if cap(queue) <= maxSparePendings {
		clear(queue)
		w.results.spare = queue[:0]
	}
}
