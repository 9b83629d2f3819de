package aepwsload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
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

// What runs beside the live subscribers. Another relay shares only the machine.
const (
	besideNobody  = "no replays"
	besideReplays = "replays on this relay"
	besideAnother = "replays elsewhere"
)

var neighbours = [...]string{besideNobody, besideReplays, besideAnother}

// replays is a Replay on one relay.
type replays struct {
	Replay
	t          *runner.Trial
	own, other relay
	client     *load.Client
	next       int // the next live event's number
}

// load measures replays alone, and what they do to live subscribers.
func (o Replay) load() runner.Load {
	return runner.Load{Name: "replay", Servers: []server.Spec{sluice()}, Keep: runner.Always, Open: o.open}
}

func (o Replay) open(ctx context.Context, t *runner.Trial) (runner.Play, error) {
	other, err := t.Server.StartBeside(ctx, t.Spec, false)
	if err != nil {
		return nil, err
	}
	t.Defer(other.StopChecked)
	r := &replays{Replay: o, t: t, own: relayOf(t), other: relay{other}}
	if err := errors.Join(r.own.fill(o.Events), r.other.fill(o.Events)); err != nil {
		return nil, err
	}
	class := aepwsSurface.class(o.Live, false, 0)
	class.After = load.Messages(quiet, requested(`"types":["message.*"]`))
	r.client, err = r.own.connect(ctx, class)
	if err != nil {
		return nil, err
	}
	t.Close(r.client.Close)
	return r.play, nil
}

func (r *replays) play(ctx context.Context) error {
	if err := r.own.awaitIdle(ctx); err != nil {
		return err
	}
	err := r.t.Measure(fmt.Sprintf("replay of %d events", r.Events), func() ([]results.Value, error) {
		var took time.Duration
		cpu, err := r.own.CPUDuring(func() (err error) {
			took, err = r.own.replay(r.Events)
			return err
		})
		return throughput(r.Events, took, cpu), err
	})
	for turn := 0; turn < len(neighbours) && err == nil; turn++ {
		beside := neighbours[(turn+r.t.Round-1)%len(neighbours)]
		var rates []float64
		err = r.t.Measure(beside, func() (values []results.Value, err error) {
			stop := func() ([]float64, error) { return nil, nil }
			switch beside {
			case besideReplays:
				stop = r.own.keepReplaying(r.Events)
			case besideAnother:
				stop = r.other.keepReplaying(r.Events)
			}
			values, failed := r.live(ctx)
			rates, err = stop()
			return values, errors.Join(failed, err)
		})
		if err == nil && beside == besideReplays {
			r.t.Record("replay of the same during live traffic", results.EventsPerSecond.Of(results.Median(rates)))
		}
	}
	return err
}

// live publishes at a rate for a time and returns the live subscribers' latency.
func (r *replays) live(ctx context.Context) ([]results.Value, error) {
	events := int(r.Rate * r.Length.Seconds())
	warm := events / 10
	l := load.Load{
		Publisher: aepwsSurface.publisher(func(int) int { return 0 }),
		First:     r.next, Events: warm + events, Warmup: warm, Rate: r.Rate, Timeout: r.Length + ioTimeout,
	}
	r.next += l.Events
	o, err := r.own.drive(ctx, r.client, l)
	if err != nil {
		return nil, err
	}
	return []results.Value{results.P50.Time(o.Latency.Quantile(0.5)), results.P99.Time(o.Latency.Quantile(0.99))}, nil
}

// fill publishes the events to replay, in order.
func (r relay) fill(n int) error {
	p, err := newPublisher(r.Addr, bulkType, 0)
	if err != nil {
		return err
	}
	for p.acked < n && err == nil {
		if p.acked == p.sent {
			err = p.send(min(fillWindow, n-p.sent))
		} else {
			_, err = p.receive()
		}
	}
	return errors.Join(err, p.Close())
}

// keepReplaying runs replays back to back until stop, which returns their events per second.
func (r relay) keepReplaying(events int) (stop func() ([]float64, error)) {
	var rates []float64
	var stopped atomic.Bool
	done := make(chan error, 1)
	go func() {
		for {
			took, err := r.replay(events)
			rates = append(rates, float64(events)/took.Seconds())
			if err != nil || stopped.Load() {
				done <- err
				return
			}
		}
	}()
	return func() ([]float64, error) {
		stopped.Store(true)
		err := <-done
		return rates, err
	}
}

// replay reads the whole log and returns how long that took. Each event must
// arrive once, in order, with a rising number, and the relay's count must match
// (B51, B52).
func (r relay) replay(events int) (time.Duration, error) {
	k, err := dial(r.Addr)
	if err != nil {
		return 0, err
	}
	defer func() { _ = k.Close() }()
	began := time.Now()
	if _, err := k.Write(load.Messages(requested(`"types":["bulk.*"],"from_cursor":"none:0","delivery_mode":"best_effort"`))); err != nil {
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
	took := time.Since(began)
	if err := k.expect(`"event.replayed"`); err != nil {
		return 0, err
	}
	if n := number(k.text, "events_replayed"); n != int64(events) {
		return 0, fmt.Errorf("%w: the relay reports %d of %d events replayed", errWrong, n, events)
	}
	return took, nil
}
