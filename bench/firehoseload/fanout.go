package firehoseload

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
)

// Fan sets the number of consumers and the load of one round.
type Fan struct {
	Consumers int
	Rounds    int
	Singles   int  // frames per round, one in flight
	Bursts    int  // bursts of burstFrames per round
	Together  bool // relay and floor are up at the same time
}

// burstFrames is the number of frames in flight during a burst.
const burstFrames = 32

const micro = float64(time.Microsecond)

// warmup is the part of the deliveries that is not measured.
const warmup = 10 // percent

// cost is what one server's deliveries cost.
type cost struct {
	single, burst time.Duration // CPU of one delivery
	even          time.Duration // floor: a burst in as many writes as the relay's
	writes        float64       // relay: writes per burst and consumer
}

// side is the relay or the floor, with its consumers.
type side struct {
	pid   int
	t     target
	all   *consumers
	parts func(n int) // floor: sets the number of writes per burst
	stop  func() error
}

func (d *side) close() error {
	d.all.close()
	d.t.close()
	return d.stop()
}

// fanOut measures the relay and the floor, alternating which goes first. If
// there are enough descriptors, both keep running so that rounds are short.
// Otherwise they run one at a time.
func (s *suite) fanOut(ctx context.Context, f Fan) (err error) {
	sides := [2]*side{}
	open := [2]func(context.Context, Fan) (*side, error){s.relaySide, s.floorSide}
	defer func() {
		for _, d := range sides {
			if d != nil {
				err = errors.Join(err, d.close())
			}
		}
	}()
	var m figures
	for round := range f.Rounds {
		var got [2]cost
		for turn := range sides {
			i := (turn + round) % len(sides)
			if sides[i] == nil {
				if sides[i], err = open[i](ctx, f); err != nil {
					return err
				}
			}
			if got[i], err = sides[i].measure(ctx, f, m.evenWrites(got[0])); err != nil {
				return err
			}
			if !f.Together {
				d := sides[i]
				sides[i] = nil
				if err = d.close(); err != nil {
					return err
				}
			}
		}
		m.take(got[0], got[1])
		s.Logf("%d consumers, round %d: one in flight %v, floor %v; burst %v in %.2f writes, floor %v in one, %v in as many",
			f.Consumers, round+1, got[0].single, got[1].single, got[0].burst, got[0].writes, got[1].burst, got[1].even)
	}
	s.report(f, &m)
	return nil
}

// figures holds the results of all rounds. Times are in microseconds.
type figures struct {
	relaySingle, floorSingle, relayBurst, floorBurst, writes []float64
	single, burst, even                                      []float64 // ratios
}

// evenWrites returns the writes per burst that make the floor match the relay.
func (m *figures) evenWrites(now cost) int {
	if now.writes > 0 {
		return int(math.Round(now.writes))
	}
	return int(math.Round(harness.Median(m.writes)))
}

func (m *figures) take(relay, floor cost) {
	add := func(to *[]float64, v float64) { *to = append(*to, v) }
	add(&m.relaySingle, float64(relay.single)/micro)
	add(&m.floorSingle, float64(floor.single)/micro)
	add(&m.relayBurst, float64(relay.burst)/micro)
	add(&m.floorBurst, float64(floor.burst)/micro)
	add(&m.writes, relay.writes)
	add(&m.single, float64(relay.single)/float64(floor.single))
	add(&m.burst, float64(relay.burst)/float64(floor.burst))
	if floor.even > 0 {
		add(&m.even, float64(relay.burst)/float64(floor.even))
	}
}

func (s *suite) report(f Fan, m *figures) {
	name := fmt.Sprintf("%d consumers, #commit of %d bytes, %d rounds", f.Consumers, len(s.sample.frame()), f.Rounds)
	s.Add(name, "one frame in flight: CPU per delivery, relay; floor", "%.3f us; %.3f us", harness.Median(m.relaySingle), harness.Median(m.floorSingle))
	s.Add(name, "per-round ratio", "%s", harness.Spread(m.single))
	s.Add(name, fmt.Sprintf("bursts of %d: CPU per delivery, relay; floor", burstFrames), "%.3f us; %.3f us", harness.Median(m.relayBurst), harness.Median(m.floorBurst))
	s.Add(name, "writes per burst and consumer, relay; floor", "%.2f; 1", harness.Median(m.writes))
	s.Add(name, "ratio to a floor with one write per burst", "%s", harness.Spread(m.burst))
	s.Add(name, "ratio to a floor with about as many writes", "%s", harness.Spread(m.even))
}

// relaySide starts a relay and connects consumers.
func (s *suite) relaySide(ctx context.Context, f Fan) (*side, error) {
	r, err := s.p.start()
	if err != nil {
		return nil, err
	}
	all, err := s.consumersOf(r.Addr, f.Consumers)
	if err != nil {
		return nil, errors.Join(err, r.CloseChecked())
	}
	d := &side{pid: r.PID(), t: newPosts(r.Addr, s.sample), all: all, stop: r.CloseChecked}
	if err := r.AwaitMetric(ctx, "sluice_firehose_consumers", float64(f.Consumers)); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// floorSide starts a floor, with as many threads as a relay has loops, and
// connects consumers.
func (s *suite) floorSide(_ context.Context, f Fan) (*side, error) {
	p, err := startChild(s.p.Floor(runtime.GOMAXPROCS(0)))
	if err != nil {
		return nil, err
	}
	t, err := newBlobs(p.addr, s.sample)
	if err != nil {
		return nil, errors.Join(err, p.stop())
	}
	all, err := s.consumersOf(p.addr, f.Consumers)
	if err != nil {
		t.close()
		return nil, errors.Join(err, p.stop())
	}
	return &side{pid: p.PID(), t: t, all: all, parts: func(n int) { t.parts = n }, stop: p.stop}, nil
}

// measure runs one round. The floor sends each burst in one write, then repeats
// with the given number of writes, if any.
func (d *side) measure(ctx context.Context, f Fan, even int) (c cost, err error) {
	if c.single, err = d.each(ctx, 1, f.Singles); err != nil {
		return c, err
	}
	before, err := writes(d.pid)
	if err != nil {
		return c, err
	}
	if c.burst, err = d.each(ctx, burstFrames, f.Bursts); err != nil {
		return c, err
	}
	after, err := writes(d.pid)
	if d.parts == nil {
		// The write count includes publish responses and the warm-up. Loop wakes add
		// little when there are many consumers.
		bursts := float64(f.Bursts + warmupOf(f.Bursts))
		c.writes = ((after-before)/bursts - burstFrames) / float64(f.Consumers)
		return c, err
	}
	if err != nil || even < 1 {
		return c, err
	}
	d.parts(even)
	c.even, err = d.each(ctx, burstFrames, f.Bursts)
	d.parts(1)
	return c, err
}

// consumersOf connects consumers to a server that has published nothing.
func (s *suite) consumersOf(addr string, n int) (*consumers, error) {
	all, err := newConsumers(s.sample)
	if err != nil {
		return nil, err
	}
	if err := all.connect(addr, n, firstSeq); err != nil {
		all.close()
		return nil, err
	}
	return all, nil
}

func warmupOf(times int) int { return (times*warmup + 99) / 100 }

// each publishes repeated bursts of n frames and returns the server's CPU time
// per delivery.
func (d *side) each(ctx context.Context, n, times int) (time.Duration, error) {
	if err := burst(ctx, d.t, d.all, n, warmupOf(times)); err != nil {
		return 0, err
	}
	cpu, err := harness.CPUDuring(d.pid, func() error { return burst(ctx, d.t, d.all, n, times) })
	return cpu / time.Duration(n*times*len(d.all.open)), err
}
