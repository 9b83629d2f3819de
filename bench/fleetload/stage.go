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
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
)

const (
	// leadTime lets the clients prepare a step.
	leadTime = 50 * time.Millisecond

	// maxEvents bounds a step at a given rate: a client keeps 8 bytes for each.
	maxEvents = 1 << 26

	// maxDrain is how long a server may take to catch up after a step. Starting it
	// again with TLS takes about as long.
	maxDrain = 8 * time.Second

	// streamDrain is the same in a search of the streams. The step has long failed by then,
	// and their few connections start again sooner than a backlog clears.
	streamDrain = 2 * time.Second
)

// setup is one part: a server and its load. Immutable.
type setup struct {
	options    *Fleet
	contestant *contestant
	form       Form
	shape      Shape
	large      bool
	held       *Held // nil unless one bound holds for all events
}

// stage is the server of a trial with the fleet connected to it. It belongs to the trial's goroutine.
type stage struct {
	setup
	trial *runner.Trial

	clients []*client // none until it connects
	settled bool      // it is warm, and every delivery has arrived
	next    int       // the number of the next event
	asked   int       // how many steps the second fleet has played
}

// offer is what the agents publish in a step.
type offer struct {
	rate      float64
	length    time.Duration
	searching bool
	mayGiveUp bool // once it can no longer keep Held.Bound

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
func (s setup) label() string {
	if s.large {
		return s.contestant.name + "-" + largeLabel
	}
	if s.held != nil {
		return s.contestant.name + "-" + s.held.Name
	}
	return s.contestant.name + "-" + string(s.form)
}

// title returns the name of the load.
func (s setup) title() string {
	if s.large {
		return largeTitle
	}
	if s.held != nil {
		return s.held.Name
	}
	return s.form.title()
}

// open connects the fleet and warms the server up, unless it has settled (FLEETLOAD-1). A peer
// with a history must then have the events of the warm-up in it (FLEETLOAD-4).
func (s *stage) open(ctx context.Context) error {
	if s.settled {
		return nil
	}
	if err := s.connect(ctx); err != nil {
		return err
	}
	if err := s.warmUp(ctx); err != nil {
		return err
	}
	if k, keeps := s.contestant.dialect.(keeper); keeps {
		warmUp, at := s.warmUpOffer(), s.trial.Server
		if err := k.verify(ctx, at, s.shape, at.Dir, eventsIn(warmUp.length, warmUp.rate)); err != nil {
			return fmt.Errorf("checking its history: %w", err)
		}
	}
	s.settled = true
	return nil
}

// connect connects the fleet, to a new server if it has been connected before.
func (s *stage) connect(ctx context.Context) (err error) {
	if s.clients != nil {
		if err := s.trial.Replace(ctx); err != nil {
			return err
		}
	}
	s.clients, s.next = nil, 0
	at, began := s.trial.Server, time.Now()
	s.trial.Close(func() {
		for _, c := range s.clients {
			c.stop()
		}
		at.Kill() // its data is thrown away, and with a backlog it would take seconds to shut down
	})
	if k, keeps := s.contestant.dialect.(keeper); keeps {
		if err := k.prepare(ctx, at, s.shape); err != nil {
			return fmt.Errorf("setting up its history: %w", err)
		}
	}
	sh := share{Server: s.contestant.name, Form: s.form, Addr: at.Addr, Cert: at.Cert, Shape: s.shape, Of: s.options.Clients}
	sh.Uncompressed = s.held != nil
	if s.contestant.signsTokens {
		sh.SigningKey, err = os.ReadFile(filepath.Join(at.Dir, signingKeyFile))
		if err != nil {
			return err
		}
	}
	for sh.Index = 0; sh.Index < sh.Of; sh.Index++ {
		if err := s.startClient(ctx, sh); err != nil {
			return err
		}
	}
	if _, err := s.collect(); err != nil {
		return err
	}
	s.trial.Logf("%s: %d connections in %.1f s", s.title(), s.shape.connections(), time.Since(began).Seconds())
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

// play has the clients publish at a rate. The server's CPU time counts until the
// last delivery.
func (s *stage) play(ctx context.Context, of offer, measured bool) (Point, error) {
	rate, length := of.rate, of.length
	o := order{First: s.next, Events: eventsIn(length, rate), Rate: rate, AskEvery: of.askEvery, Drain: maxDrain}
	o.Settle = length / 5 // until the first batches fall due, a server delivers less
	if of.searching && s.shape.Streams {
		o.Drain = streamDrain
	}
	if of.mayGiveUp && len(s.clients) == 1 { // several could not agree on where to stop
		o.Bound = s.held.Bound
	}
	second, err := s.secondFleet(ctx, length)
	if err != nil {
		return Point{}, err
	}
	o.Start = time.Now().Add(leadTime + time.Duration(o.Events)*50) // and 50 ns to draw each event
	// Every step has its questions at the same places, so even a slow one has some.
	s.next += (o.Events + questionEvery - 1) / questionEvery * questionEvery
	if dir := s.options.ClientProfiles; dir != "" && measured {
		o.Profile = filepath.Join(dir, "client-"+s.label()+".pprof")
	}
	questions := second.start(ctx, o.Start, o.Drain)
	pid := s.trial.Server.PID()
	activity, ticks := load.ActivityOf(pid), load.ReadTicks()
	serverBefore, clientBefore := s.cpu()
	for _, c := range s.clients {
		_ = c.orders.Encode(o) // collect reports a client that has ended
	}
	t, err := s.collect()
	asked := questions()
	if err != nil {
		return Point{}, errors.Join(ctx.Err(), err)
	}
	serverAfter, clientAfter := s.cpu()
	length = cmp.Or(t.GaveUp, length)
	p := pointOf(rate, length, t)
	p.form = s.form
	if s.held != nil {
		p.bound = s.held.Bound
	}
	p.SecondFleet = asked
	p.Missing += int64(asked.Failed)
	p.SteadyDeliveries = float64(t.Steady) / (length - o.Settle).Seconds()
	p.ServerCores = max(0, serverAfter-serverBefore).Seconds() / length.Seconds()
	p.ClientCores = (clientAfter - clientBefore).Seconds() / length.Seconds()
	p.Stolen = load.ReadTicks().StolenSince(ticks)
	after := load.ActivityOf(pid)
	p.WakeUps = float64(max(0, after.Sleeps-activity.Sleeps)) / length.Seconds()
	if s.contestant.isRelay() {
		p.WriteCalls = float64(max(0, after.Writes-activity.Writes)) / length.Seconds()
	}
	p.MemoryBytes, _ = load.RSSBytes(pid)
	return p, nil
}

func eventsIn(length time.Duration, rate float64) int { return int(math.Ceil(rate * length.Seconds())) }

// cpu returns the CPU time used so far. A server that has crashed counts as 0,
// and its step fails for the lost connections.
func (s *stage) cpu() (contestant, clients time.Duration) {
	contestant, _ = s.trial.Server.CPUTime()
	for _, c := range s.clients {
		used, _ := load.CPUTime(c.cmd.Process.Pid)
		clients += used
	}
	return contestant, clients
}
