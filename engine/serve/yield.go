package serve

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// yielded queues the remaining work of connections that have used up their time in a
// turn, at most one function for each socket or body. It is a loop.Drainer and does not
// use loop.Post, because posted functions also run before every read of any other
// connection, and would delay those reads.
type yielded struct {
	loop  *loop.Loop
	queue []func()
}

// yield runs f in a later turn.
func (w *Worker) yield(f func()) {
	if w.yielded == nil { // added now, so that it comes after the deliveries
		w.yielded = &yielded{loop: w.loop}
		w.loop.AddDrainer(w.yielded)
	}
	w.yielded.queue = append(w.yielded.queue, f)
	w.loop.Wake()
}

// Drain implements loop.Drainer. It runs at least one function, and none that is
// added meanwhile.
func (y *yielded) Drain(deadline time.Time) (more bool) {
	for range len(y.queue) {
		f := y.queue[0]
		y.queue[0] = nil
		y.queue = y.queue[1:]
		y.loop.Contain(f)
		if !y.loop.Now().Before(deadline) {
			break
		}
	}
	return len(y.queue) > 0
}
