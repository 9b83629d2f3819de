package fleetload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/scenario"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	// floodEvents is how many events a socket sends between two pings. With two such bursts
	// under way, its fleet always has more waiting than the relay admits.
	floodEvents  = 256
	floodTimeout = time.Minute
)

// saturate starts a relay with a history and no consumers, and profiles it while each team
// publishes to a fleet of its own as fast as the relay acknowledges. At a fixed rate, commits
// would be small, and their fixed cost would count as the events'.
func (m Serial) saturate(ctx context.Context, o Options, dir string) (p profiles, err error) {
	shape, access := m.shape(), filepath.Join(dir, "access.toml")
	if err := os.WriteFile(access, accessFile(shape), 0o600); err != nil {
		return p, err
	}
	env := append([]string{"SLUICE_DATA=" + dir, "SLUICE_ACCESS=" + access, serialHistory}, o.Env...)
	relay, err := scenario.Launch(ctx, scenario.Options{Relay: o.Relay}, "sluice", false, env...)
	if err != nil {
		return p, err
	}
	defer relay.Stop()

	ctx, stop := context.WithCancelCause(ctx)
	var teams sync.WaitGroup
	defer teams.Wait()
	defer stop(nil)
	for team := range shape.Teams {
		events, err := newEvents(shape) // slow, so it must not count as warm-up
		if err != nil {
			return p, err
		}
		teams.Go(func() { stop(flood(ctx, relay.Addr, events, shape, team)) })
	}
	select {
	case <-time.After(m.Length):
	case <-ctx.Done():
	}
	for round := 0; round < m.Rounds && err == nil && ctx.Err() == nil; round++ {
		err = p.fetch(relay.Admin, dir, m.Length)
	}
	return p, errors.Join(err, context.Cause(ctx))
}

// flood publishes the events of a team's agents on one socket until ctx ends.
func flood(ctx context.Context, addr string, events *events, shape Shape, team int) error {
	ws, err := relaytest.DialWS(addr, "/socket", relaytest.WSOptions{Token: tokenOf(name('t', team))})
	if err != nil {
		return err
	}
	defer func() { _ = ws.Close() }()
	burst := scenario.AppendMessage(nil, []byte(emitterHello))
	var text []byte
	for number := 0; ctx.Err() == nil; burst = burst[:0] {
		for range floodEvents {
			cue, pattern, random := events.draw(number*shape.Teams + team)
			agent := team*shape.teamSize() + int(cue.Source)%shape.teamSize()
			text = events.appendText(text[:0], number, agent, pattern, random)
			burst = scenario.AppendMessage(burst, text)
			number++
		}
		if err := ws.Send(scenario.AppendMessage(burst, []byte(`{"type":"ping"}`))); err != nil {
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
			return fmt.Errorf("%w: a publisher got %.200q", ErrRelay, m.Data)
		}
	}
}
