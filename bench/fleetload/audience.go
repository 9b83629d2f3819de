package fleetload

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

// InUsePerConnection is the memory of an idle connection, as server.Server.BytesInUse counts it.
var InUsePerConnection = results.Measure{Name: "in use per idle connection", Unit: results.Bytes}

var peakPerConnection = results.Measure{Name: "resident peak per connection", Unit: results.Bytes}

// Audience is a [Headline] of one size on the relay, NATS and Centrifugo, which also measures the
// memory of its connections. The relay has the settings of "sluice init".
type Audience struct {
	Name      string
	Consumers int
	Idle      time.Duration // from the last handshake until the memory is read
	Events    int
	Rate      float64
}

// Load returns it for the runner.
func (a Audience) Load() (l runner.Load, err error) {
	if _, err := readLimits().fit(a.Consumers, 1); err != nil {
		return l, err
	}
	peers, err := Headline{Only: []string{natsName, centrifugoName}}.selected()
	if err != nil {
		return l, err
	}
	dialects := map[string]dialect{}
	for _, e := range append([]entrant{{initRelay(oneAgent), sluice{}}}, peers...) {
		e.Profiler = true
		l.Servers = append(l.Servers, e.Spec)
		dialects[e.Name] = e.dialect
	}
	l.Name = a.Name
	l.Open = runner.EachRound(func(ctx context.Context, t *runner.Trial) error { return a.play(ctx, t, dialects[t.Spec.Name]) })
	return l, nil
}

func (a Audience) play(ctx context.Context, t *runner.Trial, d dialect) error {
	all, err := newSubscribers(ctx, t, d, a.Consumers)
	if err != nil {
		return err
	}
	resident, _, err := t.Server.Memory()
	if err != nil {
		return err
	}
	empty, err := t.Server.BytesInUse()
	if err != nil {
		return err
	}
	perConnection := func(bytes int64) float64 { return float64(bytes) / float64(a.Consumers) }
	if err := all.grow(ctx, a.Consumers); err != nil {
		return err
	}
	pause(ctx, a.Idle)
	idle, err := t.Server.BytesInUse()
	if err != nil {
		return err
	}
	t.Record(a.Name, InUsePerConnection.Of(perConnection(idle-empty)))
	return t.Measure(a.Name, func() ([]results.Value, error) {
		values, err := all.measure(ctx, a.Events, a.Rate)
		if err != nil {
			return nil, err
		}
		_, peak, err := t.Server.Memory()
		return append([]results.Value{peakPerConnection.Of(perConnection(peak - resident))}, values...), err
	})
}
