package fleetload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	// floodEvents is how many events a socket sends between two pings. With two such bursts
	// under way, its fleet always has more waiting than the relay admits.
	floodEvents  = 256
	floodTimeout = time.Minute
)

// saturate is the runner.Load.Open of a relay with a history and no consumers. Each team
// publishes to a fleet of its own as fast as the relay acknowledges. At a fixed rate, commits
// would be small, and their fixed cost would count as the events'.
func (m Serial) saturate(ctx context.Context, t *runner.Trial) (runner.Play, error) {
	shape, addr := m.shape(), t.Server.Addr
	publishing, stop := context.WithCancelCause(ctx)
	var teams sync.WaitGroup
	t.Close(func() {
		stop(nil)
		teams.Wait()
	})
	for team := range shape.Teams {
		events, err := newEvents(shape) // slow, so it must not count as warm-up
		if err != nil {
			return nil, err
		}
		teams.Go(func() { stop(flood(publishing, addr, events, shape, team)) })
	}
	pause(publishing, m.Length)
	return func(ctx context.Context) error {
		var p cpuProfile
		err := p.fetch(t, "serial-history", m.Length)
		if err := errors.Join(err, context.Cause(publishing)); err != nil {
			return err
		}
		return p.record(ctx, t, true)
	}, context.Cause(publishing)
}

// flood publishes the events of a team's agents on one socket until ctx ends.
func flood(ctx context.Context, addr string, events *events, shape Shape, team int) error {
	ws, err := relaytest.DialWS(addr, "/socket", relaytest.WSOptions{Token: tokenOf(name('t', team))})
	if err != nil {
		return err
	}
	defer func() { _ = ws.Close() }()
	burst := load.AppendMessage(nil, []byte(emitterHello))
	var text []byte
	for number := 0; ctx.Err() == nil; burst = burst[:0] {
		for range floodEvents {
			cue, pattern, random := events.draw(number*shape.Teams + team)
			agent := team*shape.teamSize() + int(cue.Source)%shape.teamSize()
			text = events.appendText(text[:0], number, agent, pattern, random)
			burst = load.AppendMessage(burst, text)
			number++
		}
		if err := ws.Send(load.AppendMessage(burst, []byte(`{"type":"ping"}`))); err != nil {
			return err
		}
		if err := awaitAnswer(ws); err != nil {
			return err
		}
	}
	return nil
}

// awaitAnswer reads the relay's hello or a pong. The hello keeps a socket one burst ahead.
func awaitAnswer(ws *relaytest.WS) error {
	for {
		m, err := ws.Next(floodTimeout)
		if err != nil {
			return err
		}
		var frame struct{ Type string }
		if m.Opcode == relaytest.OpPing {
			continue
		}
		_ = json.Unmarshal(m.Data, &frame) // anything else has no type
		switch frame.Type {
		case "hello", "pong":
			return nil
		case "ping":
		default:
			return fmt.Errorf("a publisher got %.200q", m.Data)
		}
	}
}
