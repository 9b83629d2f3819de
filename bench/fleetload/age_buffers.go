package fleetload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// The names of the loads.
const fullBuffers, collectedBuffers = "full buffers", "full buffers, collecting"

// fleetsPerBuffer is how many times a named fleet's replay buffers fit in AEP_BUFFER_BYTES.
const fleetsPerBuffer = 64

var collections = results.Measure{Name: "collections", Unit: results.Count}

// Buffers has the sizes of the part of [Age] in which the streams fill large replay buffers.
type Buffers struct {
	Bytes  int64
	Rate   float64
	Step   time.Duration
	Rounds int
}

// buffersLoad fills one relay's buffers. A round has a step with a collection, and the next step.
func (a *aging) buffersLoad() runner.Load {
	b, like := a.Buffers, a.streamsOn(sluiceDelay)
	spec := a.streamSpec(like)
	spec.Env = append(spec.Env, "AEP_BUFFER_BYTES="+units.FormatSize(fleetsPerBuffer*b.Bytes))
	open := func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
		if free := int64(readLimits().memoryBytes); free > 0 && free < 3*b.Bytes {
			return nil, fmt.Errorf("%w: it needs %s of memory", server.ErrUnavailable, units.FormatSize(3*b.Bytes))
		}
		s := &stage{setup: like, trial: t}
		round := func(ctx context.Context) error {
			if err := t.Measure(collectedBuffers, func() ([]results.Value, error) { return b.measureCollecting(ctx, s) }); err != nil {
				return err
			}
			return t.Measure(fullBuffers, func() ([]results.Value, error) { return b.measure(ctx, s) })
		}
		return round, b.fill(ctx, s)
	}
	return runner.Load{Name: fullBuffers, Servers: []server.Spec{spec}, Rounds: b.Rounds, Keep: runner.Always, Open: open}
}

// fill publishes until the relay drops events from its buffers for space (FLEETLOAD-5).
func (b Buffers) fill(ctx context.Context, s *stage) error {
	for int64(s.next)*streamEventBytes < 2*b.Bytes {
		if _, err := b.step(ctx, s); err != nil {
			return err
		}
		trimmed, err := s.trial.Server.Metric("sluice_trimmed_events_total")
		if err != nil || trimmed > 0 {
			return err
		}
	}
	return errors.New("the replay buffers are not full: they have dropped no event")
}

// step fails if it is incomplete, because the next would start a relay with empty buffers.
func (b Buffers) step(ctx context.Context, s *stage) (Point, error) {
	p, err := s.step(ctx, offer{rate: b.Rate, length: b.Step})
	if err == nil && !p.complete() {
		err = fmt.Errorf("%w: %s", runner.ErrOverloaded, p.faults())
	}
	return p, err
}

func (b Buffers) measure(ctx context.Context, s *stage) ([]results.Value, error) {
	const cycles = "go_gc_duration_seconds_count"
	before, err := s.trial.Server.Metric(cycles)
	if err != nil {
		return nil, err
	}
	p, err := b.step(ctx, s)
	if err != nil {
		return nil, err
	}
	after, err := s.trial.Server.Metric(cycles)
	return []results.Value{
		collections.Of(after - before), results.P50.Time(p.All.P50), results.P99.Time(p.All.P99),
		stepMeasures.serverCores.Of(p.ServerCores), results.Memory.Of(float64(p.MemoryBytes)),
	}, err
}

// measureCollecting forces a collection early in the step.
func (b Buffers) measureCollecting(ctx context.Context, s *stage) ([]results.Value, error) {
	relay := s.trial.Server
	collected := make(chan error)
	go func() {
		pause(ctx, b.Step/8)
		collected <- relay.Collect()
	}()
	values, err := b.measure(ctx, s)
	return values, errors.Join(err, <-collected)
}

func (b Buffers) table() results.Table {
	return results.Table{
		Title: "Full replay buffers", Loads: []string{collectedBuffers, fullBuffers},
		Note: fmt.Sprintf("The streams fill replay buffers of %s at %s events a second, and go on at that rate. Their viewers ask for a delay of %v. "+
			"A round has two steps of %v, and a garbage collection is forced in the first. Memory is resident.",
			units.FormatSize(b.Bytes), results.Count.Text(b.Rate), streamDelay, b.Step),
	}
}
