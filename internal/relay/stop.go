package relay

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/admin/monitor"
	"github.com/sluice-relay/sluice/internal/surface"

	"github.com/sluice-relay/sluice/engine/serve"
)

const (
	// drainTime is how long connections have to close after the signal and the
	// drain window (R464).
	drainTime = 5 * time.Second
	// dropAhead is how long before that deadline the surfaces get the phase
	// Drop.
	dropAhead = 300 * time.Millisecond
	// stopTime is how long the loops themselves may take to end after that.
	stopTime = 5 * time.Second
	// drainStep is the interval between rounds of disconnects in the drain window.
	drainStep = 50 * time.Millisecond
	// requestTime is how long streams stay open for the events of requests in
	// flight. It is shorter than the timeout of a silent request.
	requestTime = time.Second
	requestStep = 5 * time.Millisecond
)

// ErrNotDrained means that connections were still open at the graceful
// shutdown's deadline (R464).
var ErrNotDrained = errors.New("relay: connections were still open at the end of the drain time")

// Shutdown stops the relay gracefully (R460 to R464). It turns unready, keeps
// serving for the shutdown delay, stops accepting, and gives requests in flight a
// second to finish. Then it ends streams and sockets, spread over the drain
// window. What is still open 5 s later, or when ctx ends, is closed, with
// ErrNotDrained. A request that finishes after the streams have ended gets 503,
// because nobody would receive its events. Later calls wait for the first and
// return its result.
func (r *Relay) Shutdown(ctx context.Context) error {
	r.stop.Do(func() { r.stopErr = r.shutdown(ctx) })
	return r.stopErr
}

// Hurry skips what is left of the shutdown delay and the drain window. Any
// goroutine.
func (r *Relay) Hurry() { r.hurryOnce.Do(func() { close(r.hurry) }) }

// shutdown is the work of Shutdown. Its order keeps one promise: the events of a request
// that gets its 202 go to the readers. So requests stop being acknowledged before the first
// stream ends. The other way round, a publisher would get a 202 for events that no reader
// gets from this relay.
func (r *Relay) shutdown(ctx context.Context) error {
	// Readiness fails from here on, but the relay serves until load balancers have noticed.
	r.draining.Store(true)
	for _, s := range r.surfaces {
		if s.Draining != nil {
			s.Draining()
		}
	}
	r.delay(ctx)
	r.closing.Store(true)
	r.server.StopAccepting()
	if r.cfg.Inherits() {
		r.awaitFirstRequests(ctx)
	}
	r.post((*serve.Worker).StopServing)
	// Long polls are answered first, or finishRequests would wait for them in vain.
	err := r.stopSurfaces(surface.StopWaiting)
	began := time.Now()
	r.finishRequests(ctx)
	err = errors.Join(err, r.stopSurfaces(surface.SealRequests))
	// The wait for requests counts against drainTime. The drain window does not: the
	// operator has asked for it in addition (R464).
	left := drainTime - time.Since(began)
	r.drain(ctx)
	err = errors.Join(err, r.stopSurfaces(surface.Seal))
	r.post((*serve.Worker).Shutdown)
	// A consumer that has stopped reading would hold its connection beyond the deadline, and
	// turn an orderly stop into ErrNotDrained. Surfaces may drop those just before.
	defer time.AfterFunc(left-dropAhead, func() {
		r.dropping.Store(true)
		_ = r.stopSurfaces(surface.Drop) // nobody waits for it
	}).Stop()
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	return errors.Join(err, r.server.AwaitDrained(ctx, ErrNotDrained), r.release())
}

// release stops the loops and closes the stores and the admin listener.
func (r *Relay) release() error {
	r.stopAdminRetries()
	err := r.stopSurfaces(surface.Flush)
	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	err = errors.Join(err, r.server.Stop(ctx))
	r.layers.close()
	r.host.Jobs.Close()
	err = errors.Join(err, r.stopSurfaces(surface.Close))
	if r.admin != nil {
		err = errors.Join(err, r.admin.Close(ctx))
	}
	if r.acmeEnded != nil { // it may still be writing to the data directory
		select {
		case <-r.acmeEnded:
		case <-ctx.Done():
		}
	}
	return err
}

// delay gives load balancers time to notice that the relay is unready.
func (r *Relay) delay(ctx context.Context) {
	select {
	case <-time.After(r.cfg.ShutdownDelay):
	case <-r.hurry:
	case <-ctx.Done():
	case <-r.served:
	}
}

// awaitFirstRequests lets connections that were just accepted send their request,
// which is then served as usual. With an inherited socket they are the only ones
// that a restart could lose: later ones wait for the next relay (R18).
func (r *Relay) awaitFirstRequests(ctx context.Context) {
	r.awaitZero(ctx, func(w *serve.Worker) int {
		if r.server.Accepting() || r.server.LoopConns()[w.Loop().ID] > w.Conns() {
			return 1 // on its way to this loop
		}
		return w.NewConns()
	})
}

// finishRequests waits for requests in flight.
func (r *Relay) finishRequests(ctx context.Context) { r.awaitZero(ctx, (*serve.Worker).RequestsLeft) }

// awaitZero waits until count is 0 on every loop, for requestTime at most.
func (r *Relay) awaitZero(ctx context.Context, count func(*serve.Worker) int) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	for {
		counts, err := monitor.Gather(ctx, r.monitor.Loops(), count)
		if err == nil && slices.Max(counts) == 0 {
			return
		}
		select {
		case <-time.After(requestStep):
		case <-ctx.Done():
			return
		}
	}
}

// post runs f on each worker's loop.
func (r *Relay) post(f func(*serve.Worker)) {
	for _, w := range r.host.Workers {
		w.Loop().Later(func() { f(w) }) // blocks if the mailbox is full
	}
}

// drain disconnects peers in steps, spreading the remaining ones evenly over
// the rest of the drain window.
func (r *Relay) drain(ctx context.Context) {
	if r.cfg.Drain <= 0 {
		return
	}
	end := time.Now().Add(r.cfg.Drain)
	due := make([]float64, len(r.host.Workers)) // owned by the loops
	tick := time.NewTicker(drainStep)
	defer tick.Stop()
	for r.server.Conns() > 0 {
		select {
		case <-tick.C:
		case <-r.hurry:
			return
		case <-ctx.Done():
			return
		case <-r.served:
			return
		}
		steps := int64(time.Until(end)/drainStep) + 1
		if steps <= 1 {
			return
		}
		r.post(func(w *serve.Worker) {
			share := &due[w.Loop().ID]
			*share += float64(w.PeersLeft()) / float64(steps)
			w.TellPeers(int(*share))
			*share -= math.Trunc(*share)
		})
	}
}
