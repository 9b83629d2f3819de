package aepwsload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
)

// Replay sets the size of a replay and the live traffic that runs alongside it.
type Replay struct {
	Events int
	Live   int // subscribers
	Rate   float64
	Length time.Duration // of one latency measurement
}

const (
	bulkType   = "bulk.item"
	fillWindow = 256
)

// latencies holds the live subscribers' latency under one background load, in
// milliseconds, one value per round.
type latencies struct{ p50, p99 []float64 }

func (l *latencies) take(o *run) {
	l.p50 = append(l.p50, milli(o.Latency.Quantile(0.5)))
	l.p99 = append(l.p99, milli(o.Latency.Quantile(0.99)))
}

// Background loads: none, replays on the same relay, and replays on another
// relay that shares only the machine.
const (
	besideNobody = iota
	besideReplays
	besideAnother
	neighbours
)

// replays measures replays alone, and what they do to live subscribers.
func (s *suite) replays(ctx context.Context) error {
	o := s.o.Replay
	var alone, beside, cpu []float64
	var live [neighbours]latencies
	err := s.p.withTwo(func(r, another *relay) error {
		if err := errors.Join(r.fill(o.Events), another.fill(o.Events)); err != nil {
			return err
		}
		client, err := r.liveClient(ctx, o)
		if err != nil {
			return err
		}
		defer client.Close()
		next := 0
		for round := range s.o.Rounds {
			rate, micros, err := r.replayCost(ctx, o.Events)
			if err != nil {
				return err
			}
			alone, cpu = append(alone, rate), append(cpu, micros)
			for turn := range neighbours {
				by := (turn + round) % neighbours
				var out run
				look := func() (err error) {
					out, err = r.live(ctx, client, o, &next)
					return err
				}
				var rates []float64
				switch by {
				case besideNobody:
					err = look()
				case besideReplays:
					rates, err = r.replayDuring(o.Events, look)
				case besideAnother:
					_, err = another.replayDuring(o.Events, look)
				}
				if err != nil {
					return err
				}
				live[by].take(&out)
				beside = append(beside, rates...)
			}
			s.Logf("replay, round %d: %.0f events/s; live p50, p99: %.2f, %.2f ms; beside replays %.2f, %.2f ms; beside another's %.2f, %.2f ms", round+1, rate,
				live[0].p50[round], live[0].p99[round], live[1].p50[round], live[1].p99[round], live[2].p50[round], live[2].p99[round])
		}
		return nil
	})
	if err != nil {
		return err
	}
	name := fmt.Sprintf("replay of %d events of %d bytes to one subscriber", o.Events, eventBytes)
	s.Add(name, "events/s; relay CPU per event", "%.0f; %.2f us", harness.Median(alone), harness.Median(cpu))
	s.Add(name, "events/s of back-to-back replays during live traffic", "%.0f", harness.Median(beside))
	name = fmt.Sprintf("%d live subscribers, %.0f events/s", o.Live, o.Rate)
	for by, what := range [neighbours]string{"alone", "beside replays", "beside replays of another relay"} {
		s.Add(name, "latency including the commit, "+what+": p50, p99", "%.2f ms, %.2f ms", harness.Median(live[by].p50), harness.Median(live[by].p99))
	}
	s.Add(name, "latency ratio, replays on this relay to replays on another: p50", "%s", harness.Spread(ratios(live[besideReplays].p50, live[besideAnother].p50)))
	s.Add(name, "the same: p99", "%s", harness.Spread(ratios(live[besideReplays].p99, live[besideAnother].p99)))
	return nil
}

// liveClient connects the live subscribers.
func (r *relay) liveClient(ctx context.Context, o Replay) (*load.Client, error) {
	client, err := load.New(load.Options{Addr: r.Addr, Timeout: ioTimeout})
	if err != nil {
		return nil, err
	}
	class := aepwsSurface.class(o.Live, false, 0)
	class.After = append(message(quiet), message(requested(`"types":["message.*"]`))...)
	if _, err := client.Connect(ctx, []load.Class{class}); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}

// replayCost returns the speed of one replay on an idle relay, and the CPU time
// per event in microseconds.
func (r *relay) replayCost(ctx context.Context, events int) (perSecond, micros float64, err error) {
	if err := r.awaitIdle(ctx); err != nil {
		return 0, 0, err
	}
	used, err := harness.CPUDuring(r.PID(), func() (err error) {
		perSecond, err = r.replay(events)
		return err
	})
	return perSecond, used.Seconds() * 1e6 / float64(events), err
}

// fill publishes the events to replay, in order.
func (r *relay) fill(n int) error {
	p, err := newPublisher(r.Addr, bulkType, 0, 0, false)
	if err != nil {
		return err
	}
	defer func() { _ = p.Close() }()
	for p.acked < n {
		if err := p.publish(min(fillWindow, n-p.acked), once()); err != nil {
			return err
		}
	}
	return nil
}

// once returns a function that is true the first time.
func once() func() bool {
	called := false
	return func() bool {
		before := called
		called = true
		return !before
	}
}

// live publishes at a rate for a time and returns what the live subscribers saw.
func (r *relay) live(ctx context.Context, client *load.Client, o Replay, next *int) (run, error) {
	events := int(o.Rate * o.Length.Seconds())
	warm := events / 10
	l := load.Load{
		Publisher: aepwsSurface.publisher(func(int) int { return 0 }),
		First:     *next, Events: warm + events, Warmup: warm, Rate: o.Rate, Timeout: o.Length + ioTimeout,
	}
	*next += l.Events
	return r.drive(ctx, client, l)
}

// replayDuring runs replays back to back until f returns.
func (r *relay) replayDuring(events int, f func() error) (rates []float64, err error) {
	stop, done := make(chan struct{}), make(chan error, 1)
	go func() {
		for {
			rate, err := r.replay(events)
			if err != nil {
				done <- err
				return
			}
			rates = append(rates, rate)
			select {
			case <-stop:
				done <- nil
				return
			default:
			}
		}
	}()
	err = f()
	close(stop)
	return rates, errors.Join(<-done, err)
}

// replay reads the whole log and returns events per second. Each event must
// arrive once, in order, with a rising number, and the relay's count must match
// (B51, B52).
func (r *relay) replay(events int) (perSecond float64, err error) {
	k, err := dial(r.Addr)
	if err != nil {
		return 0, err
	}
	defer func() { _ = k.Close() }()
	began := time.Now()
	if _, err := k.Write(message(requested(`"types":["bulk.*"],"from_cursor":"none:0","delivery_mode":"best_effort"`))); err != nil {
		return 0, err
	}
	if err := k.expect(aepwsSurface.subscribed); err != nil {
		return 0, err
	}
	if !bytes.Contains(k.text, []byte(`"complete"`)) {
		return 0, fmt.Errorf("%w: the replay is not complete: %.400q", errWrong, k.text)
	}
	last := int64(0)
	want := []byte("bench-0000000000")
	for n := range events {
		text, err := k.next()
		if err != nil {
			return 0, fmt.Errorf("event %d of the replay: %w", n, err)
		}
		digits(want[len("bench-"):], n)
		seq := number(text, "sequence")
		if !bytes.Equal(member(text, "id"), want) || seq <= last {
			return 0, fmt.Errorf("%w: event %d of the replay, after number %d: %.600q", errWrong, n, last, text)
		}
		last = seq
	}
	took := time.Since(began).Seconds()
	if err := k.expect(`"event.replayed"`); err != nil {
		return 0, err
	}
	if n := number(k.text, "events_replayed"); n != int64(events) {
		return 0, fmt.Errorf("%w: the relay reports %d of %d events replayed", errWrong, n, events)
	}
	return float64(events) / took, nil
}

// milli converts a duration to milliseconds.
func milli(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
