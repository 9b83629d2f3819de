package adapter

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/codexlink"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

const (
	// maxDaemons bounds the values of CODEX_HOME whose daemons are used.
	maxDaemons = 8
	// redialWait separates attempts to connect to a daemon.
	redialWait = 2 * time.Second
)

// daemons is a worker's state for Codex's daemons.
type daemons struct {
	running sync.WaitGroup // interrupts, and links that are closing

	// owned by the worker's run
	links map[string]daemonLink // by socket

	// atomic
	status atomic.Pointer[[]hooks.Channel]
}

type daemonLink struct {
	*codexlink.Link
	opened time.Time
}

// has reports whether the daemon at a socket can be used for a thread.
func (d *daemons) has(socket, thread string) bool {
	link, ok := d.links[socket]
	return ok && link.Has(thread)
}

// close disconnects. The worker's run must have ended.
func (d *daemons) close() {
	for _, link := range d.links {
		link.Close()
	}
	d.running.Wait()
}

// channels returns how each open session is reached. Any goroutine may call it.
func (d *daemons) channels() []hooks.Channel {
	if list := d.status.Load(); list != nil {
		return *list
	}
	return nil
}

// watchDaemons keeps a link to the daemon of each open session, and to no other.
func (w *worker) watchDaemons() {
	d, now := &w.daemons, time.Now()
	wanted := w.mapper.Daemons()
	for socket, link := range d.links {
		failed := link.Err() != nil && now.Sub(link.opened) > redialWait
		if failed || !slices.Contains(wanted, socket) {
			delete(d.links, socket)
			d.running.Go(link.Close) // its handler may be waiting for this worker
		}
	}
	for _, socket := range wanted {
		if _, linked := d.links[socket]; !linked && len(d.links) < maxDaemons {
			d.links[socket] = daemonLink{codexlink.Open(socket, w.daemonHandler()), now}
		}
	}
	w.apply(w.mapper.ShowMissedRequests(now))
	channels := w.mapper.Channels()
	d.status.Store(&channels)
}

// endReviews ends the runs of Codex's reviews that are over, in a daemon or not.
func (w *worker) endReviews(now time.Time) {
	w.applyAt(w.mapper.EndReviews(codexlink.TurnEnd, now), now)
}

func (w *worker) daemonHandler() codexlink.Handler {
	return codexlink.Handler{
		Asked: w.askForDaemon,
		Settled: func(thread string) {
			w.post(func() { w.apply(w.mapper.DaemonSettled(thread, time.Now())) })
		},
		Titled: func(thread, title string) {
			w.post(func() { w.apply(w.mapper.Titled(thread, title, time.Now())) })
		},
		Ended: func(thread string, turn []byte) {
			w.post(func() { w.apply(w.mapper.DaemonEnded(thread, turn, time.Now())) })
		},
	}
}

// askForDaemon holds a request as it would a hook whose dialog shows meanwhile.
func (w *worker) askForDaemon(ctx context.Context, r codexlink.Request) {
	origin := hooks.Origin{Request: r.Method, MayWait: hooks.DialogWait + time.Minute}
	reply, err := w.ask(ctx, origin, slices.Clone(r.Params))
	var decision hooks.Decision
	if err == nil && json.Unmarshal(reply, &decision) == nil {
		err = r.Answer(ctx, decision.Accept, decision.Note)
	}
	if err != nil {
		w.log.Warn("cannot answer Codex's daemon", "session", r.Thread, "error", w.server.redactor.Text(err.Error()))
	}
	<-ctx.Done()
	w.post(func() { w.apply(w.mapper.DaemonResolved(r.Params, time.Now())) })
}

// interrupt carries out a cancel.
func (w *worker) interrupt(i hooks.Interrupt) {
	link := w.daemons.links[i.Socket] // the mapper has just seen it
	w.daemons.running.Go(func() {
		stopped, err := link.Interrupt(i.Session)
		if err != nil {
			w.log.Warn("cannot interrupt Codex", "session", i.Session, "error", w.server.redactor.Text(err.Error()))
		}
		w.post(func() { w.apply(w.mapper.Interrupted(i, stopped, err == nil, time.Now())) })
	})
}
