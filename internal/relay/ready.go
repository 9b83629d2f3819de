package relay

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

const (
	// The relay is unready if a loop has not turned for readyTurn. Loops are woken
	// every beatInterval to check that.
	readyTurn    = time.Second
	beatInterval = 200 * time.Millisecond
)

var (
	errDraining = errors.New("draining")
	errIngest   = errors.New("publishing is paused because an event loop is behind")
	errBudget   = errors.New("the memory for request bodies is used up")
	errLoop     = errors.New("an event loop is not responding")
)

// Ready implements admin.Source. It never blocks, so loops may call it.
func (r *Relay) Ready() error {
	switch behind := r.historyReady(); {
	case r.draining.Load():
		return errDraining
	case behind != nil:
		return behind
	case !r.surface.Ready():
		return errIngest
	case r.budget.UsedBytes() >= heldBytes:
		return errBudget
	}
	watched := time.Since(r.beating()) > readyTurn // until then a loop may just be idle
	for _, w := range r.workers {
		if last := w.Loop().LastTurn(); watched && !last.IsZero() && time.Since(last) > readyTurn {
			return errLoop
		}
	}
	return r.storesReady()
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

// storesReady returns a *storeError if a store cannot be written.
func (r *Relay) storesReady() error {
	if r.noData {
		// Otherwise one anonymous push would take a relay that is not meant to
		// store anything out of its load balancer for good.
		return nil
	}
	var failed storeError
	check := func(surface string, err error) {
		if err != nil {
			failed.surfaces = append(failed.surfaces, surface)
			failed.cause = cmp.Or(failed.cause, err)
		}
	}
	check(config.SurfaceAEP, r.historyStoreReady())
	check(config.SurfaceAEPWS, r.aepwsReady())
	check(config.SurfaceSync, r.syncReady())
	check(config.SurfaceFirehose, r.firehoseReady())
	if failed.cause == nil {
		return nil
	}
	return &failed
}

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

// startBeat starts the heartbeat. It runs only once somebody watches the relay,
// because extra turns hide a missed wake-up from tests.
func (r *Relay) startBeat() time.Time {
	go r.every(beatInterval, r.beat)
	return time.Now()
}

// beat wakes the loops, so that a stuck one is noticed in time.
func (r *Relay) beat() {
	for _, w := range r.workers {
		w.Loop().Ring()
	}
}
