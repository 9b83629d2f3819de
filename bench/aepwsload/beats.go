package aepwsload

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Beats sets the number of idle aepws sessions and of heartbeats to wait for.
type Beats struct {
	Sessions int
	Interval time.Duration
	Count    int
}

const (
	// tick is the interval between the events that keep the load client running
	// while the aepws sessions are idle.
	tick = time.Second
	// withoutBeats names the relay whose sessions ask for no heartbeats.
	withoutBeats = "without heartbeats"
)

var (
	shareOfCore = results.Measure{Name: "share of a core", Unit: results.Share}
	cpuPerBeat  = results.Measure{Name: "CPU per heartbeat", Unit: results.Nanos}
)

func (b Beats) name() string { return fmt.Sprint(b.Sessions, " idle sessions") }

// load measures the cost of heartbeats (B37, B39). The sessions without any go
// first, because their cost is subtracted.
func (b Beats) load() runner.Load {
	spec := sluice(fmt.Sprint("AEPWS_HEARTBEAT_MS=", b.Interval.Milliseconds()))
	return runner.Load{
		Name: b.name(), Once: true, Open: runner.EachRound(b.play),
		Servers: []server.Spec{spec.Named(withoutBeats), spec.Named("with heartbeats")},
	}
}

// play measures sessions that receive no events. The relay closes any that miss
// three pings, which fails the run.
func (b Beats) play(ctx context.Context, t *runner.Trial) error {
	r := relayOf(t)
	hello, length := quiet, b.Interval
	least, most := 0, 0
	if t.Spec.Name != withoutBeats {
		hello, length = `{"type":"session.opened","payload":{"version":"0.1"}}`, time.Duration(b.Count)*b.Interval
		// For some sessions, a heartbeat is due just as the run ends.
		least, most = (b.Count-1)*b.Sessions, (b.Count+1)*b.Sessions
	}
	client, err := r.connect(ctx, load.Class{
		Name: aepwsSurface.name, Count: b.Sessions, Kind: load.WebSocket, Request: aepwsSurface.request,
		After: load.Messages(hello), Ready: aepwsSurface.opened, Select: func(int) bool { return false },
	})
	if err != nil {
		return err
	}
	defer client.Close()
	o, err := r.drive(ctx, client, load.Load{
		Publisher: aepwsSurface.publisher(func(int) int { return nobody }),
		Events:    int(length/tick) + 1, // each is published at the start of its tick
		Rate:      float64(time.Second) / float64(tick), Timeout: length + ioTimeout,
	})
	if err != nil {
		return err
	}
	beats := int(o.Other) - b.Sessions // each session also had its ready message
	if beats < least || beats > most {
		return fmt.Errorf("%w: %d heartbeats, not %d to %d", errWrong, beats, least, most)
	}
	share := o.cpu.Seconds() / o.wall.Seconds()
	values := []results.Value{shareOfCore.Of(share)}
	if idle := t.Results().Series(results.Key{Load: b.name(), Server: withoutBeats}, shareOfCore); len(idle) > 0 {
		values = append(values, cpuPerBeat.Of((share-idle.Median())*float64(length)/float64(beats)))
	}
	t.Record(b.name(), values...)
	return nil
}
