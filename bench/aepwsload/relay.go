package aepwsload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// ioTimeout bounds the wait for a reply, and for the relay to become idle.
	ioTimeout    = 60 * time.Second
	idleInterval = 50 * time.Millisecond
	idleCPU      = idleInterval / 20 // 5 percent
)

// errWrong marks a run whose figures are invalid (AEPWSLOAD-1 to AEPWSLOAD-3).
var errWrong = errors.New("aepwsload: the relay delivered events incorrectly")

// sluice returns a relay that serves aep and aepws. No load reaches its limits.
func sluice(env ...string) server.Spec {
	return server.Sluice(append([]string{
		"SLUICE_SURFACES=aep,aepws", "AEP_MAX_SESSIONS=20000",
		"AEPWS_MAX_CONNECTIONS=15000", "AEPWS_RETENTION_EVENTS=100000000", "AEPWS_RETENTION_BYTES=1099511627776",
	}, env...)...)
}

// relay adds this package's steps to a running relay.
type relay struct{ *server.Server }

// relayOf returns a trial's relay. The trial fails if that logs an error.
func relayOf(t *runner.Trial) relay {
	t.Defer(t.Server.StopChecked)
	return relay{t.Server}
}

// awaitIdle triggers a garbage collection and waits until the relay has
// finished earlier work, such as closing 10,000 connections.
func (r relay) awaitIdle(ctx context.Context) error {
	if err := r.Collect(); err != nil {
		return err
	}
	for end := time.Now().Add(ioTimeout); time.Now().Before(end); {
		used, err := r.CPUDuring(func() error { return client.Pause(ctx, idleInterval) })
		if err != nil || used <= idleCPU {
			return err
		}
	}
	return errors.New("aepwsload: the relay did not become idle")
}

// connect returns a client with subscribers, once the relay is idle again. The caller must close it.
func (r relay) connect(ctx context.Context, classes ...load.Class) (*load.Client, error) {
	c, err := load.New(load.Options{Addr: r.Addr, Timeout: ioTimeout})
	if err != nil {
		return nil, err
	}
	_, err = c.Connect(ctx, classes)
	if err == nil {
		err = r.awaitIdle(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// run is the result of one load.
type run struct {
	load.Outcome
	cpu  time.Duration // of the relay
	wall time.Duration // elapsed over the same interval
}

// drive runs a load and fails unless every delivery arrives (AEPWSLOAD-1).
func (r relay) drive(ctx context.Context, c *load.Client, l load.Load) (o run, err error) {
	var clock error
	var began time.Time
	l.OnMeasure = func(begin bool) {
		used, err := r.CPUTime()
		clock = errors.Join(clock, err)
		if begin {
			o.cpu, began = -used, time.Now()
			return
		}
		o.cpu += used
		o.wall = time.Since(began)
	}
	o.Outcome, err = c.Run(ctx, l)
	if err == nil && o.Lost+o.Repeated+o.Disordered+o.Foreign+o.Corrupt+o.ConnsLost > 0 {
		err = fmt.Errorf("%w: %d lost, %d repeated, %d out of order, %d foreign, %d corrupt, %d connections lost", errWrong,
			o.Lost, o.Repeated, o.Disordered, o.Foreign, o.Corrupt, o.ConnsLost)
	}
	return o, errors.Join(err, clock)
}
