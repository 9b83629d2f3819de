package distanceload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	publishers  = 40
	burstEvents = 16 // in one write, at full speed

	askers   = 10
	askEvery = 500 * time.Millisecond // for each of them

	maxFleets = publishers + 1 // one for each publisher, and the quiet one
	// patience is how long a server may take to answer, or to deliver what it owes.
	patience = time.Minute
)

// protocol is how the clients speak to a server. Its connections end with their context.
type protocol interface {
	// follow returns the new events of a fleet, each on a line of its own.
	follow(ctx context.Context, fleet int) (io.Reader, error)
	// connect returns what publishes up to n of the session's events in one write. That may wait, or
	// send nothing, while the server holds the session back. The connection maintains s.owed,
	// and reports a refusal to fail.
	connect(ctx context.Context, s *session, fail func(error)) (publish func(n int) error, err error)
}

// traffic is a load of routine events and questions.
type traffic struct {
	busy            int     // fleets with routine events
	quiet           bool    // the questions have a fleet of their own, and not the first
	eventsPerSecond float64 // of large events; with 0, small ones come at full speed
}

func (tr traffic) load(name string, sizes Sizes, servers ...server.Spec) runner.Load {
	return runner.Load{Name: name, Servers: servers, Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
		var p protocol = relay{t.Server.Addr}
		if t.Spec.Name != relayName {
			p = jetStreamOf(t.Server)
		}
		defer t.Profile(name)()
		values, err := tr.play(ctx, p, t.Server, sizes)
		if err == nil {
			t.Record(name, values...)
		}
		return err
	})}
}

// sessions returns the askers, and then the publishers of routine events.
func (tr traffic) sessions() (all []*session, fleets int) {
	fleets = tr.busy
	asking, size := 0, smallBytes
	if tr.quiet {
		asking, fleets = tr.busy, tr.busy+1
	}
	if tr.eventsPerSecond > 0 {
		size = largeBytes
	}
	for i := range askers {
		all = append(all, &session{number: i, fleet: asking})
	}
	for i := range publishers {
		all = append(all, &session{number: askers + i, fleet: i % tr.busy, size: size})
	}
	return all, fleets
}

// due returns when a question or a large event is to be sent, counted from the start. The sessions take turns.
func (tr traffic) due(s *session, seq int64) time.Duration {
	if s.size == 0 {
		return askEvery * time.Duration(seq*askers+int64(s.number)) / askers
	}
	return time.Duration(float64(seq*publishers+int64(s.number-askers)) / tr.eventsPerSecond * float64(time.Second))
}

// send publishes a session's events until the time end.
func (tr traffic) send(ctx context.Context, s *session, publish func(n int) error, start time.Time, end time.Duration) error {
	if s.size > 0 && tr.eventsPerSecond == 0 {
		for time.Since(start) < end {
			if err := publish(burstEvents); err != nil {
				return err
			}
		}
		return nil
	}
	for seq := int64(0); tr.due(s, seq) < end; seq++ {
		if err := client.Pause(ctx, tr.due(s, seq)-time.Since(start)); err != nil {
			return err
		}
		if err := publish(1); err != nil {
			return err
		}
	}
	return nil
}

// play runs the traffic on a server that has no events yet.
func (tr traffic) play(ctx context.Context, p protocol, srv *server.Server, sizes Sizes) ([]results.Value, error) {
	var readers, senders sync.WaitGroup
	ctx, fail := context.WithCancelCause(ctx)
	defer func() {
		fail(nil)
		senders.Wait()
		readers.Wait()
	}()
	end := sizes.WarmUp + sizes.Length
	sessions, fleets := tr.sessions()
	watchdog := time.AfterFunc(end+patience, func() {
		fail(fmt.Errorf("%d events have not arrived after %v", missing(sessions), patience))
	})
	defer watchdog.Stop()

	streams, publish, err := connectAll(ctx, p, fleets, sessions, fail)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	start := time.Now()
	var questions load.Histogram // only the reader of the asking fleet records
	record := func(s *session, seq int64) {
		if s.size == 0 && tr.due(s, seq) >= sizes.WarmUp {
			questions.Record(time.Since(start) - tr.due(s, seq))
		}
	}
	for fleet, stream := range streams {
		readers.Go(func() { fail(cmp.Or(check(stream, fleet, sessions, record), errors.New("a reader was disconnected"))) })
	}
	for i, s := range sessions {
		senders.Go(func() {
			if err := tr.send(ctx, s, publish[i], start, end); err != nil {
				fail(fmt.Errorf("a publisher: %w", err))
			}
		})
	}

	_ = client.Pause(ctx, sizes.WarmUp) // the cause is returned below
	began, before := time.Now(), received(sessions)
	cpu, err := srv.CPUDuring(func() error { return client.Pause(ctx, end-time.Since(start)) })
	seconds, events := time.Since(began).Seconds(), received(sessions)-before

	senders.Wait()
	for ctx.Err() == nil && missing(sessions) > 0 {
		_ = client.Pause(ctx, 10*time.Millisecond)
	}
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return nil, err
	}
	return []results.Value{
		results.EventsPerSecond.Of(float64(events) / seconds), results.Cores.Of(cpu.Seconds() / seconds),
		questionP50.Time(questions.Quantile(0.5)), questionP99.Time(questions.Quantile(0.99)),
	}, nil
}

// connectAll opens a stream for each fleet, and then a socket for each session. It opens the
// sockets together, because each takes some round trips.
func connectAll(ctx context.Context, p protocol, fleets int, sessions []*session, fail func(error)) ([]io.Reader, []func(int) error, error) {
	var streams []io.Reader
	for fleet := range fleets {
		stream, err := p.follow(ctx, fleet)
		if err != nil {
			return nil, nil, err
		}
		streams = append(streams, stream)
	}
	publish, errs := make([]func(int) error, len(sessions)), make([]error, len(sessions))
	var all sync.WaitGroup
	for i, s := range sessions {
		all.Go(func() { publish[i], errs[i] = p.connect(ctx, s, fail) })
	}
	all.Wait()
	return streams, publish, cmp.Or(errs...)
}

// received counts the routine events that the readers have got.
func received(sessions []*session) (events int64) {
	for _, s := range sessions[askers:] {
		events += s.received.Load()
	}
	return events
}
