package firehoseload

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"strconv"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Fan sets the number of consumers and the load of one round.
type Fan struct {
	Consumers int
	Rounds    int
	Singles   int  // frames per round, one in flight
	Bursts    int  // bursts of burstFrames per round
	Together  bool // there are enough descriptors to keep the relay and the floor running
}

const floorName = "floor"

var writesPerBurst = results.Measure{Name: "writes per burst and consumer", Unit: results.Number}

// load compares the relay with a floor that has a thread for each core.
func (f Fan) load() runner.Load {
	floor := server.Spec{
		Name: floorName, Color: server.FloorColor, Program: server.Rival("floor", "-loops", strconv.Itoa(runtime.GOMAXPROCS(0))),
	}
	l := runner.Load{Name: fmt.Sprint(f.Consumers, " consumers"), Servers: []server.Spec{sluice(), floor}, Rounds: f.Rounds}
	l.Open = func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
		if t.Spec.Name == floorName {
			a, err := connect(ctx, t, load.Class{Name: floorName, Count: f.Consumers, Request: load.Upgrade("/ws", ""), Packed: true})
			return func(ctx context.Context) error { return f.playFloor(ctx, t, a) }, err
		}
		p, err := openRelay(ctx, t, f.Consumers, 0)
		return func(ctx context.Context) error { return f.playRelay(ctx, t, p) }, err
	}
	if f.Together {
		l.Keep = runner.Always
	}
	return l
}

// names returns those of the rows.
func (f Fan) names() (single, burst, even string) {
	burst = fmt.Sprintf("%d consumers, bursts of %d", f.Consumers, burstFrames)
	return fmt.Sprintf("%d consumers, 1 in flight", f.Consumers), burst, burst + " in as many writes"
}

// warmUp returns the number of unmeasured bursts before that many.
func warmUp(times int) int { return (times + 9) / 10 }

func (c cost) perDelivery() results.Value {
	return results.CPUPerDelivery.Of(float64(c.cpu) / float64(c.Deliveries))
}

func (f Fan) playRelay(ctx context.Context, t *runner.Trial, p *publisher) error {
	single, burst, even := f.names()
	err := t.Measure(single, func() ([]results.Value, error) {
		c, err := p.publish(ctx, 1, warmUp(f.Singles), f.Singles)
		return []results.Value{c.perDelivery()}, err
	})
	if err != nil {
		return err
	}
	c, err := runner.Step(t, burst, func(func() float64) (cost, error) {
		return p.publish(ctx, burstFrames, warmUp(f.Bursts), f.Bursts)
	}, nil)
	if err != nil {
		return err
	}
	// The count includes the answers to the publisher. Other writes add little beside many consumers.
	writes := writesPerBurst.Of(float64(c.writes-c.Events) / float64(f.Bursts*f.Consumers))
	t.Record(burst, c.perDelivery(), writes)
	t.RecordQuietly(even, c.perDelivery(), writes)
	return nil
}

func (f Fan) playFloor(ctx context.Context, t *runner.Trial, a *audience) error {
	measure := func(name string, frames, times, writes int) error {
		return t.Measure(name, func() ([]results.Value, error) {
			l := a.bursts(frames, warmUp(times), times)
			l.Publisher = load.Publisher{Request: load.Upgrade("/pub", ""), Encode: packer(l.First, frames, writes)}
			c, err := a.run(ctx, l)
			if frames == 1 {
				return []results.Value{c.perDelivery()}, err
			}
			return []results.Value{c.perDelivery(), writesPerBurst.Of(float64(writes))}, err
		})
	}
	single, burst, even := f.names()
	if err := measure(single, 1, f.Singles, 1); err != nil {
		return err
	}
	if err := measure(burst, burstFrames, f.Bursts, 1); err != nil {
		return err
	}
	relay := t.Results().Series(results.Key{Load: burst, Server: sluice().Name}, writesPerBurst)
	writes, found := relay[t.Round]
	if !found { // the relay goes second in this round
		writes = relay.Median()
	}
	return measure(even, burstFrames, f.Bursts, min(max(int(math.Round(writes)), 1), burstFrames))
}

// packer returns a load.Publisher's Encode for the floor, which writes each
// message apart. It packs each burst into that many messages.
func packer(first, frames, messages int) func(dst []byte, n int) []byte {
	return func(dst []byte, n int) []byte {
		for i := range messages {
			if from, to := i*frames/messages, (i+1)*frames/messages; from == (n-first)%frames {
				dst = load.AppendHeader(dst, (to-from)*frameBytes)
			}
		}
		return append(dst, marked(n, frameBytes)...)
	}
}
