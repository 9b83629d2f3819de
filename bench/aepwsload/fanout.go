package aepwsload

import (
	"context"
	"fmt"
	"math"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Fan sets the number of subscribers and the load of one round.
type Fan struct {
	Sessions int
	Rounds   int
	Singles  int // events to all subscribers, one in flight
	Bursts   int // bursts of burstEvents events to all subscribers
	Shared   int // bursts whose events each reach 1/targets of the subscribers
	Own      int // bursts whose events each reach one subscriber
}

const (
	// sizeTolerance is the allowed difference in delivery size (AEPWSLOAD-3). An
	// aepws delivery contains the event's number, which grows.
	sizeTolerance = 0.015
	// targets is the number of distinct targets in the Shared load.
	targets = 50
	// burstEvents is the number of events in flight during a burst.
	burstEvents = 32
	// warmup divides a load's size to give the size of its unmeasured warm-up.
	warmup = 4
)

var deliverySize = results.Measure{Name: "size of a delivery", Unit: results.Bytes}

// step is one way to publish to some subscribers.
type step struct {
	name          string
	events, batch int
	// keyOf selects an event's subscribers, or returns nobody. If it is nil, all get all events.
	keyOf func(event int) int
	// perEvent counts the cost by events, because few of them are delivered.
	perEvent bool
}

// fan is a Fan on one surface.
type fan struct {
	Fan
	t       *runner.Trial
	relay   relay
	surface *surface
	next    int // the next event's number
}

// load gives each surface a relay of its own, with the same settings.
func (f Fan) load() runner.Load {
	return runner.Load{
		Name: fmt.Sprint(f.Sessions, " sessions"), Rounds: f.Rounds, Keep: runner.Always,
		Servers: []server.Spec{sluice().Named(aepwsSurface.name), sluice().Named(aepSurface.name)},
		Open: func(_ context.Context, t *runner.Trial) (runner.Play, error) {
			own := &fan{Fan: f, t: t, relay: relayOf(t), surface: &aepwsSurface}
			if t.Spec.Name == aepSurface.name {
				own.surface = &aepSurface
			}
			return own.play, nil
		},
	}
}

func (f *fan) play(ctx context.Context) error {
	single := step{name: "to all, 1 in flight", events: f.Singles, batch: 1}
	bursts := func(to string, n int, keyOf func(int) int) step {
		return step{name: fmt.Sprintf("to %s, %d in flight", to, burstEvents), events: n * burstEvents, batch: burstEvents, keyOf: keyOf}
	}
	// Only the last event of a burst has a subscriber. Its arrival shows that the
	// earlier ones were processed.
	unheard := bursts("nobody", f.Own, func(event int) int {
		if event%burstEvents == burstEvents-1 {
			return event % f.Sessions
		}
		return nobody
	})
	unheard.perEvent = true
	if err := f.measure(ctx, 1, single, bursts("all", f.Bursts, nil)); err != nil {
		return err
	}
	shared := bursts(fmt.Sprintf("one of %d targets", targets), f.Shared, func(event int) int { return event % targets })
	if err := f.measure(ctx, targets, shared); err != nil {
		return err
	}
	if err := f.measure(ctx, f.Sessions, bursts("one session", f.Own, func(event int) int { return event % f.Sessions }), unheard); err != nil {
		return err
	}
	size := func(s *surface) float64 {
		return f.t.Results().Series(results.Key{Load: f.nameOf(single), Server: s.name}, deliverySize)[f.t.Round]
	}
	if a, b := size(&aepwsSurface), size(&aepSurface); a > 0 && b > 0 && math.Abs(a/b-1) > sizeTolerance {
		return fmt.Errorf("%w: a delivery has %.1f bytes, but %.1f on the other surface", errWrong, a, b)
	}
	return nil
}

func (f *fan) nameOf(s step) string { return fmt.Sprintf("%d sessions, %s", f.Sessions, s.name) }

// measure connects subscribers with that many keys, and plays the steps. It closes
// them, because the process lacks the descriptors for both surfaces at once.
func (f *fan) measure(ctx context.Context, keys int, steps ...step) error {
	var classes []load.Class
	for key := range keys {
		classes = append(classes, f.surface.class(f.Sessions/keys, keys > 1, key))
	}
	client, err := f.relay.connect(ctx, classes...)
	if err != nil {
		return err
	}
	for _, s := range steps {
		if err == nil {
			err = f.t.Measure(f.nameOf(s), func() ([]results.Value, error) { return f.publish(ctx, client, s) })
		}
	}
	client.Close()
	if err != nil {
		return err
	}
	return f.relay.awaitIdle(ctx)
}

// publish sends a step's events in batches, each after the previous one has arrived.
func (f *fan) publish(ctx context.Context, client *load.Client, s step) ([]results.Value, error) {
	warm := max(s.events/warmup/s.batch, 1) * s.batch
	l := load.Load{
		Publisher: f.surface.publisher(func(int) int { return 0 }),
		First:     f.next, Events: warm + s.events, Warmup: warm, Window: s.batch, Batch: s.batch, Timeout: 10 * ioTimeout,
	}
	f.next += l.Events
	if s.keyOf != nil {
		l.Publisher = f.surface.publisher(s.keyOf)
		l.Owners = func(event int) []int {
			if key := s.keyOf(event); key != nobody {
				return []int{key}
			}
			return nil
		}
	}
	o, err := f.relay.drive(ctx, client, l)
	if s.perEvent {
		return []results.Value{results.CPUPerEvent.Of(float64(o.cpu) / float64(o.Events))}, err
	}
	n := float64(o.Deliveries)
	return []results.Value{results.CPUPerDelivery.Of(float64(o.cpu) / n), deliverySize.Of(float64(o.Bytes) / n)}, err
}
