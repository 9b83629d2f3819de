package relay

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/tick"
	"github.com/sluice-relay/sluice/internal/surface"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
)

const (
	// The relay is unready if a loop has neither turned nor rested for readyTurn. Loops
	// are probed every heartbeatInterval to check that.
	readyTurn         = time.Second
	heartbeatInterval = 200 * time.Millisecond
)

var (
	errDraining = errors.New("draining")
	errStarting = errors.New("starting")
	errBudget   = errors.New("the memory for request bodies is used up")
	errLoop     = errors.New("an event loop is not responding")
)

// Ready returns why the relay should get no traffic, or nil. It never blocks, so
// loops may call it.
func (r *Relay) Ready() error {
	if r.draining.Load() {
		return errDraining
	}
	var stores storeError
	for _, s := range r.surfaces {
		err := s.Ready()
		if _, ok := errors.AsType[surface.StoreError](err); ok {
			stores.surfaces, stores.cause = append(stores.surfaces, s.module.Name()), cmp.Or(stores.cause, err)
		} else if err != nil {
			return err
		}
	}
	switch {
	case !r.listening.Load():
		return errStarting
	case r.budget.Exhausted():
		return errBudget
	}
	watched := time.Since(r.heartbeatStart()) > readyTurn // until then a loop may just be idle
	for _, w := range r.host.Workers {
		if last := w.Loop().LastTurn(); watched && !last.IsZero() && time.Since(last) > readyTurn {
			return errLoop
		}
	}
	// With noData, one anonymous push would otherwise take a relay that is not meant
	// to store anything out of its load balancer for good.
	if stores.cause == nil || r.noData {
		return nil
	}
	return &stores
}

// storeError reports the surfaces whose stores cannot be written.
type storeError struct {
	surfaces []string
	cause    error // of the first one
}

// summary leaves out the cause, which may contain paths.
func (e *storeError) summary() string {
	return strings.Join(e.surfaces, ", ") + ": the store cannot be written"
}

func (e *storeError) Error() string { return e.summary() + ": " + e.cause.Error() }

// publicReason describes an error of Ready for clients that have no token.
func publicReason(err error) string {
	if failed, ok := errors.AsType[*storeError](err); ok {
		return failed.summary()
	}
	return err.Error()
}

var readyFields = []http1.Field{
	{Name: "Content-Type", Value: "text/plain; charset=utf-8"},
	{Name: "Cache-Control", Value: "no-store"},
}

// serveReady answers /readyz on the relay's own port, to anyone (R17).
func (r *Relay) serveReady(x *serve.Exchange) {
	status, text := 200, "ready"
	if err := r.Ready(); err != nil {
		status, text = 503, publicReason(err)
	}
	x.Respond(&http1.Response{Status: status, Fields: readyFields, Body: []byte(text + "\n"), KeepAlive: true})
}

// startHeartbeat starts the heartbeat. It runs only once somebody watches the relay,
// because extra turns hide a missed wake-up from tests.
func (r *Relay) startHeartbeat() time.Time {
	go r.untilStopped(func(ctx context.Context) { tick.Poll(ctx, heartbeatInterval, r.heartbeat) })
	return time.Now()
}

// heartbeat probes the loops, so that a stuck one is noticed in time.
//
// It also wakes a loop that has unread events. An event does not wake a loop that has no match
// for it, but counts against its fleet's admission window until every loop has read it.
func (r *Relay) heartbeat() {
	for _, w := range r.host.Workers {
		if at, _, follows := w.Set().Reached(); follows && at < r.host.Events.Next() {
			w.Loop().Wake()
		} else {
			r.server.Probe(w.Loop().ID)
		}
	}
}
