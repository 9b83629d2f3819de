package aepwsload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/client"
)

// Program says how to start the relay.
type Program struct {
	Relay harness.Launcher
}

// ioTimeout bounds the wait for a reply, and for the relay to become idle.
const ioTimeout = 60 * time.Second

// errWrong marks a run whose figures are invalid (AEPWSLOAD-1, AEPWSLOAD-2,
// AEPWSLOAD-3).
var errWrong = errors.New("aepwsload: the relay delivered events incorrectly")

// relay adds this suite's loads to a relay process.
type relay struct{ *harness.Relay }

// with runs f on a fresh relay that serves aep and aepws. No load reaches its
// limits unless env lowers them.
func (p Program) with(f func(*relay) error, env ...string) error {
	r, err := p.Relay.Start(append([]string{
		"SLUICE_SURFACES=aep,aepws", "AEP_MAX_SESSIONS=20000",
		"AEPWS_MAX_CONNECTIONS=15000", "AEPWS_RETENTION_EVENTS=100000000", "AEPWS_RETENTION_BYTES=1099511627776",
	}, env...)...)
	if err != nil {
		return err
	}
	return errors.Join(f(&relay{r}), r.CloseChecked())
}

// withTwo runs f on two fresh relays.
func (p Program) withTwo(f func(a, b *relay) error) error {
	return p.with(func(a *relay) error {
		return p.with(func(b *relay) error { return f(a, b) })
	})
}

const (
	idleInterval = 50 * time.Millisecond
	idleCPU      = idleInterval / 20 // 5 percent
)

// awaitIdle triggers a garbage collection and waits until the relay has
// finished earlier work, such as closing 10,000 connections.
func (r *relay) awaitIdle(ctx context.Context) error {
	if err := r.Collect(); err != nil {
		return err
	}
	for end := time.Now().Add(ioTimeout); time.Now().Before(end); {
		used, err := harness.CPUDuring(r.PID(), func() error { return client.Pause(ctx, idleInterval) })
		if err != nil || used <= idleCPU {
			return err
		}
	}
	return errors.New("aepwsload: the relay did not become idle")
}

// run is the result of one load.
type run struct {
	load.Outcome
	cpu  time.Duration // of the relay
	wall time.Duration // elapsed over the same interval
}

// perEvent is the relay's CPU time of an event, in microseconds.
func (o *run) perEvent() float64 { return o.cpu.Seconds() * 1e6 / float64(o.Events) }

// perDelivery is the relay's CPU time per delivery, in microseconds.
func (o *run) perDelivery() float64 { return o.cpu.Seconds() * 1e6 / float64(o.Deliveries) }

// drive runs a load and fails unless every delivery arrives (AEPWSLOAD-1).
func (r *relay) drive(ctx context.Context, c *load.Client, l load.Load) (run, error) {
	var o run
	var clock error
	var began time.Time
	l.OnMeasure = func(begin bool) {
		used, err := load.CPUTime(r.PID())
		clock = errors.Join(clock, err)
		if begin {
			o.cpu, began = -used, time.Now()
			return
		}
		o.cpu += used
		o.wall = time.Since(began)
	}
	var err error
	if o.Outcome, err = c.Run(ctx, l); err != nil {
		return o, err
	}
	if wrong := o.Lost + o.Repeated + o.Disordered + o.Foreign + o.Corrupt + o.ConnsLost; wrong > 0 {
		return o, fmt.Errorf("%w: %d lost, %d repeated, %d out of order, %d foreign, %d corrupt, %d connections lost", errWrong,
			o.Lost, o.Repeated, o.Disordered, o.Foreign, o.Corrupt, o.ConnsLost)
	}
	return o, clock
}
