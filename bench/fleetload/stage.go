package fleetload

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/scenario"
)

const (
	// leadTime lets the clients prepare a step.
	leadTime = 50 * time.Millisecond

	// maxEvents bounds a step at a given rate: a client keeps 8 bytes for each.
	maxEvents = 1 << 26

	// maxDrain is how long a server may take to catch up after a step. Starting it
	// again with TLS takes about as long.
	maxDrain = 8 * time.Second

	// noisyDrain is the same while one fleet is noisy.
	noisyDrain = 4 * time.Second
)

// stage is a server with the fleet connected to it.
type stage struct {
	// Immutable after construction.
	options    *Options
	contestant *contestant
	form       Form
	act        string // the name of the row, if one fleet is noisy
	large      bool   // the options are those of Large

	// Owned by the calling goroutine.
	process    scenario.Server
	dir        string    // of a server with a history
	signingKey []byte    // of a server with signed tokens
	clients    []*client // none while closed
	next       int       // the number of the next event
}

// offer is what the agents publish in a step.
type offer struct {
	rate   float64
	length time.Duration

	// askEvery is 0 for the usual events. In an overload, one event in that many is
	// a quiet agent's question.
	askEvery int
}

// client is a process that runs Client.
type client struct {
	cmd     *exec.Cmd
	orders  *gob.Encoder
	answers *gob.Decoder
	stderr  bytes.Buffer
}

// label returns what --only matches, and names the profiles.
func (s *stage) label() string {
	if s.large {
		return s.contestant.name + "-" + largeLabel
	}
	return cmp.Or(s.act, partName(s.contestant.name, s.form))
}

func partName(contestant string, f Form) string { return contestant + "-" + string(f) }

// open starts the server, connects the fleet and warms both up. A peer with a
// history must then have the events of the warm-up in it (FLEETLOAD-4).
func (s *stage) open(ctx context.Context) error {
	if err := s.connect(ctx); err != nil {
		return err
	}
	s.next = 0
	if err := s.warmUp(ctx); err != nil {
		return err
	}
	k, keeps := s.contestant.dialect.(keeper)
	if !keeps {
		return nil
	}
	warmUp := s.warmUpOffer()
	err := k.verify(ctx, s.process, s.form.shape(s.options.Consumers), s.dir, eventsIn(warmUp.length, warmUp.rate))
	if err != nil {
		return fmt.Errorf("checking its history: %w", err)
	}
	return nil
}

// connect starts the server and connects the fleet.
func (s *stage) connect(ctx context.Context) (err error) {
	o, began := s.options, time.Now()
	shape := s.form.shape(o.Consumers)
	env, err := s.environment(shape)
	if err != nil {
		return err
	}
	s.process, err = scenario.Launch(ctx, scenario.Options{Relay: o.Relay, Peers: o.Peers}, s.contestant.program, s.form != Plain, env...)
	if err != nil {
		return err
	}
	if k, keeps := s.contestant.dialect.(keeper); keeps {
		if err := k.prepare(ctx, s.process, shape); err != nil {
			return fmt.Errorf("setting up its history: %w", err)
		}
	}
	for i := range o.Clients {
		err := s.startClient(ctx, share{
			Server: s.contestant.name, Form: s.form, Addr: s.process.Addr, Cert: s.process.Cert, Shape: shape,
			SigningKey: s.signingKey, Noisy: s.act != "", Index: i, Of: o.Clients,
		})
		if err != nil {
			return err
		}
	}
	if _, err := s.collect(); err != nil {
		return err
	}
	o.logf("%-21s %d connections in %.1f s", s.label(), shape.connections(), time.Since(began).Seconds())
	return nil
}

func (s *stage) warmUpOffer() offer {
	return offer{rate: s.contestant.firstRate / 2, length: s.options.warmUpLength()}
}

func (s *stage) warmUp(ctx context.Context) error {
	warmUp, err := s.play(ctx, s.warmUpOffer(), false)
	if err == nil && !warmUp.complete() {
		err = fmt.Errorf("the warm-up failed: %s", warmUp)
	}
	return err
}

func (s *stage) startClient(ctx context.Context, sh share) error {
	c := &client{cmd: exec.CommandContext(ctx, s.options.Client[0], s.options.Client[1:]...)}
	c.cmd.Stderr = &c.stderr
	in, err := c.cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := c.cmd.Start(); err != nil {
		return err
	}
	c.orders, c.answers = gob.NewEncoder(in), gob.NewDecoder(out)
	s.clients = append(s.clients, c)
	return c.orders.Encode(sh)
}

// collect adds up the next answer of each client.
func (s *stage) collect() (*load.Tally, error) {
	sum := load.NewTally()
	for _, c := range s.clients {
		var t load.Tally
		if err := c.answers.Decode(&t); err != nil {
			c.stop()
			return nil, fmt.Errorf("a client ended: %w: %s", err, bytes.TrimSpace(c.stderr.Bytes()))
		}
		sum.Merge(&t)
	}
	return sum, nil
}

func (c *client) stop() {
	_ = c.cmd.Process.Kill()
	_ = c.cmd.Wait()
}

// close ends the clients and the server. The stage can be opened again.
func (s *stage) close() {
	for _, c := range s.clients {
		c.stop()
	}
	if s.process.Stop != nil {
		s.process.Stop()
	}
	_ = os.RemoveAll(s.dir)
	s.clients = nil
	s.process = scenario.Server{}
	s.dir = ""
}

// step measures one rate, on a new server if the last step left a backlog
// (FLEETLOAD-1).
func (s *stage) step(ctx context.Context, of offer) (Point, error) {
	if s.clients == nil {
		if err := s.open(ctx); err != nil {
			return Point{}, err
		}
	}
	first := s.next
	p, err := s.play(ctx, of, true)
	if err != nil {
		return p, err
	}
	p.Needed = s.neededWrites(first, of)
	s.options.logf("%-21s %s", s.label(), p)
	if !p.complete() {
		s.close()
	}
	return p, nil
}

// play has the clients publish at a rate. The server's CPU time counts until the
// last delivery.
func (s *stage) play(ctx context.Context, of offer, measured bool) (Point, error) {
	rate, length := of.rate, of.length
	o := order{First: s.next, Events: eventsIn(length, rate), Rate: rate, AskEvery: of.askEvery, Drain: maxDrain}
	o.Settle = length / 5 // until the first batches fall due, a server delivers less
	if s.act != "" {
		o.Drain = noisyDrain
	}
	o.Start = time.Now().Add(leadTime + time.Duration(o.Events)*50) // and 50 ns to draw each event
	// Every step has its questions at the same places, so even a slow one has some.
	s.next += (o.Events + questionEvery - 1) / questionEvery * questionEvery
	if dir := s.options.ClientProfiles; dir != "" && measured {
		o.Profile = filepath.Join(dir, "client-"+s.label()+".pprof")
	}
	if during := s.options.During; during != nil && measured && s.contestant.isRelay() {
		var watcher sync.WaitGroup
		defer watcher.Wait()
		watcher.Go(func() { during(s.label(), s.process.Admin) })
	}
	activity, ticks := load.ActivityOf(s.process.PID), load.ReadTicks()
	serverBefore, clientBefore := s.cpu()
	for _, c := range s.clients {
		_ = c.orders.Encode(o) // collect reports a client that has ended
	}
	t, err := s.collect()
	if err != nil {
		return Point{}, errors.Join(ctx.Err(), err)
	}
	serverAfter, clientAfter := s.cpu()
	p := pointOf(rate, length, t)
	p.form = s.form
	p.SteadyDeliveries = float64(t.Steady) / (length - o.Settle).Seconds()
	p.ServerCores = max(0, serverAfter-serverBefore).Seconds() / length.Seconds()
	p.ClientCores = (clientAfter - clientBefore).Seconds() / length.Seconds()
	p.Stolen = load.ReadTicks().StolenSince(ticks)
	after := load.ActivityOf(s.process.PID)
	p.WakeUps = float64(max(0, after.Sleeps-activity.Sleeps)) / length.Seconds()
	if s.contestant.isRelay() {
		p.WriteCalls = float64(max(0, after.Writes-activity.Writes)) / length.Seconds()
	}
	p.MemoryBytes, _ = load.RSSBytes(s.process.PID)
	return p, nil
}

func eventsIn(length time.Duration, rate float64) int { return int(math.Ceil(rate * length.Seconds())) }

// cpu returns the CPU time used so far. A server that has crashed counts as 0,
// and its step fails for the lost connections.
func (s *stage) cpu() (contestant, clients time.Duration) {
	contestant, _ = load.CPUTime(s.process.PID)
	for _, c := range s.clients {
		used, _ := load.CPUTime(c.cmd.Process.Pid)
		clients += used
	}
	return contestant, clients
}
