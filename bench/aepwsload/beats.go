package aepwsload

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

// Beats sets the number of idle aepws sessions and of heartbeats to wait for.
type Beats struct {
	Sessions int
	Interval time.Duration
	Count    int
}

// tick is the interval between the events that keep the load client running
// while the aepws sessions are idle.
const tick = time.Second

// beats measures the cost of heartbeats (B37, B39) against the same number of
// aepws sessions without heartbeats.
func (s *suite) beats(ctx context.Context) error {
	b := s.o.Beats
	var share [2]float64
	var beats int64
	for i, hello := range []string{`{"type":"session.opened","payload":{"version":"0.1"}}`, quiet} {
		b := b
		if i == 1 {
			b.Count = 1
		}
		err := s.p.with(func(r *relay) error {
			o, err := r.idle(ctx, b, hello)
			if err != nil {
				return err
			}
			share[i] = 100 * o.cpu.Seconds() / o.wall.Seconds()
			// Subtract each aepws session's ready message. For some of them a heartbeat
			// is due just as the run ends.
			got := o.Other - int64(b.Sessions)
			least, most := int64((b.Count-1)*b.Sessions), int64((b.Count+1)*b.Sessions)
			if i == 1 {
				least, most = 0, 0
			} else {
				beats = got
			}
			if got < least || got > most {
				return fmt.Errorf("%w: %d heartbeats, not %d to %d", errWrong, got, least, most)
			}
			return nil
		}, fmt.Sprint("AEPWS_HEARTBEAT_MS=", b.Interval.Milliseconds()))
		if err != nil {
			return err
		}
		s.Logf("%d idle sessions, %s: %.2f %% of a core", b.Sessions, [2]string{"heartbeats", "none"}[i], share[i])
	}
	name := fmt.Sprintf("%d idle sessions, %v", b.Sessions, time.Duration(b.Count)*b.Interval)
	s.Add(name, fmt.Sprintf("a ping, its pong and a `session.heartbeat` every %v: CPU of the relay", b.Interval), "%.2f %% of a core", share[0])
	s.Add(name, "the same without heartbeats", "%.2f %% of a core", share[1])
	s.Add(name, "CPU of one ping, its pong and one heartbeat", "%.1f us",
		(share[0]-share[1])/100*(time.Duration(b.Count)*b.Interval).Seconds()*1e6/float64(beats))
	return nil
}

// idle measures aepws sessions that receive only heartbeats. The relay closes
// any that miss three pings, which fails the run.
func (r *relay) idle(ctx context.Context, b Beats, hello string) (run, error) {
	client, err := load.New(load.Options{Addr: r.Addr, Timeout: ioTimeout})
	if err != nil {
		return run{}, err
	}
	defer client.Close()
	class := load.Class{
		Name: aepwsSurface.name, Count: b.Sessions, Kind: load.WebSocket, Request: aepwsSurface.request,
		After: message(hello), Ready: aepwsSurface.opened, Select: func(int) bool { return false },
	}
	if _, err := client.Connect(ctx, []load.Class{class}); err != nil {
		return run{}, err
	}
	if err := r.awaitIdle(ctx); err != nil {
		return run{}, err
	}
	length := time.Duration(b.Count) * b.Interval
	// Add one because each event is published at the start of its tick.
	events := int(length/tick) + 1
	return r.drive(ctx, client, load.Load{
		Publisher: aepwsSurface.publisher(func(int) int { return nobody }),
		Events:    events, Rate: float64(time.Second) / float64(tick), Timeout: length + ioTimeout,
	})
}
