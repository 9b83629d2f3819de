package fleetload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	// floodEvents is how many events a socket sends between two pings. With two such bursts
	// under way, its fleet always has more waiting than the relay admits.
	floodEvents  = 256
	floodTimeout = time.Minute
	// teamStride separates the numbers of two teams' events. Every 200th number is a question, so
	// if the teams took turns, one of them would ask all. A prime keeps them from asking in step.
	teamStride = 1_000_003

	// probeBytes is about what a saturated commit writes.
	probeBytes = 128 << 10
	probeCount = 21
)

// saturation is a load for a relay with a history and no consumers. Each team publishes to a
// fleet of its own as fast as the relay acknowledges. At a fixed rate, commits would be small,
// and their fixed cost would count as the events'.
type saturation struct {
	part, title  string
	shape        Shape
	historyBytes int64
	length       time.Duration
}

func (s saturation) setting() string { return "SLUICE_HISTORY=" + units.FormatSize(s.historyBytes) }

func (s saturation) note() string {
	return fmt.Sprintf("With %s, synced, %d sessions in %d fleets publish the fan-out's events in random order, as fast as the relay acknowledges them. "+
		"There are no consumers, and the publishers run on the same machine.", s.setting(), s.shape.Agents, s.shape.Teams)
}

func (s saturation) load() runner.Load {
	relay := serialRelay(s.shape)
	relay.Env = append(relay.Env, s.setting())
	relay.Prepare = setup{contestant: Plain.contestant(sluiceDelay), form: Plain, shape: s.shape}.writeAccess
	return runner.Load{Name: s.title, Servers: []server.Spec{relay}, Open: s.open}
}

func (s saturation) open(ctx context.Context, t *runner.Trial) (runner.Play, error) {
	syncTime, err := probeSync(t.Server.Dir)
	if err != nil {
		return nil, err
	}
	shared, err := newEvents(s.shape)
	if err != nil {
		return nil, err
	}
	addr := t.Server.Addr
	publishing, stop := context.WithCancelCause(ctx)
	var teams sync.WaitGroup
	t.Close(func() {
		stop(nil)
		teams.Wait()
	})
	for team := range s.shape.Teams {
		own := *shared
		own.seq = slices.Clone(shared.seq)
		teams.Go(func() { stop(flood(publishing, addr, &own, s.shape, team)) })
	}
	pause(publishing, s.length)
	return func(ctx context.Context) error {
		var p cpuProfile
		err := p.fetch(t, "serial-"+s.part, s.length)
		if err := errors.Join(err, context.Cause(publishing)); err != nil {
			return err
		}
		p.indexBytes, err = t.Server.Metric("sluice_index_bytes")
		if err != nil {
			return err
		}
		stop(nil) // reading the profile needs the cores
		return p.recordStored(ctx, t, s.title, syncTime+t.Options.Distance.Sync)
	}, context.Cause(publishing)
}

// probeSync returns the median time that a directory's disk takes to sync a commit. No CPU profile
// shows that, and the relay's own figure includes its waits for saves and for a core.
func probeSync(dir string) (time.Duration, error) {
	f, err := os.Create(filepath.Join(dir, "probe"))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	commit := make([]byte, probeBytes)
	var times []float64
	for range probeCount {
		if _, err := f.WriteAt(commit, 0); err != nil { // in place, as a WAL is reused
			return 0, err
		}
		began := time.Now()
		if err := f.Sync(); err != nil {
			return 0, err
		}
		times = append(times, float64(time.Since(began)))
	}
	return time.Duration(results.Median(times)), nil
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
			cue, pattern, random := events.draw(team*teamStride + number)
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
