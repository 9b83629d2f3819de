package fleetload

import (
	"bytes"
	"context"
	"fmt"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// streamsOn returns the streams on one of their contestants.
func (a *aging) streamsOn(contestant string) setup {
	return setup{options: &a.Streams, contestant: Streams.contestant(contestant), form: Streams, shape: Streams.shape(a.Streams.Consumers)}
}

// streamSpec returns the server with an empty history.
func (a *aging) streamSpec(s setup) server.Spec {
	spec := s.spec()
	spec.Title = "NATS JetStream"
	if relay := a.relay(); s.contestant.isRelay() {
		spec.Name, spec.Title = relay.Name, relay.Title
		spec.Prepare = relay.Prepare
		spec.Env = append(spec.Env, "SLUICE_HISTORY=64GiB") // on a fast machine, a search would fill the usual size
	}
	return spec
}

// searchStreams returns what measures emptyStreams or fullStreams.
func (a *aging) searchStreams(name string, like setup) func(context.Context, *runner.Trial) error {
	return func(ctx context.Context, t *runner.Trial) error {
		s := &stage{setup: like, trial: t}
		if !s.contestant.isRelay() {
			nats := *s.contestant
			nats.dialect = agedStream{maxBytes: noMaxBytes}
			if name == fullStreams {
				nats.dialect = agedStream{maxBytes: a.Bytes, filled: a.natsEvents}
			}
			s.contestant = &nats
		}
		c := &Curve{Round: t.Round}
		if err := a.findHighest(ctx, s, c); err != nil {
			return err
		}
		if s.contestant.isRelay() {
			if err := checkFullness(ctx, t.Server, name == fullStreams); err != nil {
				return err
			}
		}
		values := []results.Value{results.EventsPerSecond.Of(c.Highest)}
		if p, found := lastAt(c.Points, c.Highest); found {
			values = append(values, stepMeasures.serverCores.Of(p.ServerCores), stepMeasures.clientCores.Of(p.ClientCores))
		}
		if c.Failed > 0 {
			values = append(values, stepMeasures.failsAt.Of(c.Failed))
		}
		t.Record(name, values...)
		return nil
	}
}

// findHighest fills in a curve. To save time, a search begins where the server's last one ended.
func (a *aging) findHighest(ctx context.Context, s *stage, c *Curve) error {
	if rates := a.Streams.Rates; len(rates) > 0 {
		err := s.fixed(ctx, c, a.Streams.Step, rates)
		for _, p := range c.Fixed {
			c.add(p)
		}
		return err
	}
	err := s.search(ctx, c, &Curve{Highest: a.highest[s.contestant.name]})
	a.highest[s.contestant.name] = c.Highest
	return err
}

// noMaxBytes is the max_bytes of a stream without a limit.
const noMaxBytes = -1

// agedStream is jetStream on a stream that is either empty or at its limit already.
type agedStream struct {
	jetStream
	maxBytes int64
	filled   int // how many events it has been sent
}

// prepare fails if the copied stream has other settings.
func (f agedStream) prepare(ctx context.Context, at asker, shape Shape) error {
	return createStreams(ctx, at, shape, f.maxBytes)
}

// verify checks that the stream has stored the events, and a filled one has dropped others (FLEETLOAD-5).
func (f agedStream) verify(ctx context.Context, at asker, _ Shape, _ string, events int) error {
	state, err := askJetStream(ctx, at, "STREAM.INFO."+name('t', 0), "")
	if err == nil && ((state.First > 1) != (f.filled > 0) || state.Last != f.filled+events) {
		err = fmt.Errorf("the stream has the events %d to %d of %d", state.First, state.Last, f.filled+events)
	}
	return err
}

// fillNATS makes the full stream. It waits for the last of each batch, since NATS drops what it cannot queue.
func (a *aging) fillNATS(ctx context.Context, t *runner.Trial) error {
	const batchEvents = 2000
	s, shape := t.Server, Streams.shape(a.Streams.Consumers)
	e, err := newEvents(shape)
	if err != nil {
		return err
	}
	if err := createStreams(ctx, s, shape, a.Bytes); err != nil {
		return err
	}
	answered := func(answer []byte) bool { return bytes.Contains(answer, []byte(`"stream":`)) }
	var text, batch []byte
	for int64(a.natsEvents)*streamEventBytes < ageTurns*a.Bytes {
		batch = append(batch[:0], natsConnect+"SUB "+inboxPrefix+"* 1\r\n"...)
		for i := range batchEvents {
			cue, pattern, random := e.draw(a.natsEvents)
			text = e.appendText(text[:0], a.natsEvents, int(cue.Source), pattern, random)
			batch = jetStream{acked: i == batchEvents-1}.wrap(batch, text, role{agent: int(cue.Source)}, false)
			a.natsEvents++
		}
		if _, err := s.Ask(ctx, "/", string(batch), answered); err != nil {
			return err
		}
	}
	t.Logf("filled with %d events", a.natsEvents)
	return a.keep(s)
}
