package demo

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// Batches are small, so that the fleet soon stops when the relay does
	// (DEMO-1).
	batchEvents      = 200
	socketBatchBytes = 32 << 10
	batchWait        = 100 * time.Millisecond

	// claimCount bounds the sessions that a hello claims: an agent's own and
	// those of its subagents.
	claimCount = 32

	// Waits are short, so that the demo resumes soon after the relay is back.
	firstWait     = 250 * time.Millisecond
	longestWait   = 5 * time.Second
	maxRetryAfter = 30 * time.Second
)

// publisher passes a queue of events to [publish.Run]: one agent's over a
// WebSocket, or those of all agents over HTTP.
type publisher struct {
	// Immutable after construction.
	player *player
	agent  int
	queue  chan fleet.Event // closed after the last event

	// Owned by run.
	backoff client.Backoff
	counted int64 // accepted events of the current publish.Run

	// Owned by Read while publish.Run is running.
	unread    bytes.Buffer
	started   bool // an event has been read
	restarted bool // unread is the first event after an agent's restart

	// Atomic.
	connected atomic.Bool
}

// run publishes until the queue is closed and empty, the relay refuses or ctx
// ends. An agent that restarts gets a new connection, without claims.
func (s *publisher) run(ctx context.Context) {
	s.backoff = client.Backoff{First: firstWait, Longest: longestWait}
	for more := true; more; more = s.restarted {
		s.counted, s.restarted = 0, false
		stats, err := publish.Run(ctx, s.player.opts.Relay, s, s.options())
		s.count(stats)
		s.connected.Store(false)
		if errors.Is(err, publish.ErrFinal) {
			s.player.refuse(err)
		}
		if err != nil || ctx.Err() != nil {
			break
		}
	}
	for range s.queue { // discard the rest, so that the fleet can finish
	}
}

func (s *publisher) options() publish.Options {
	p := s.player
	o := publish.Options{
		BatchLines: batchEvents, Linger: batchWait, Redirects: true, Wait: s.wait,
		Totals: func(stats publish.Stats) {
			s.count(stats)
			s.connected.Store(true)
			s.backoff.Reset()
		},
		Refused: func(r publish.Refusal) {
			p.counts.refused.Add(1)
			p.counts.problem(errors.New(r.Reason))
		},
	}
	if p.opts.HTTP {
		return o
	}
	o.BatchBytes = socketBatchBytes
	o.Socket = &publish.Socket{
		Agent: p.fleet.Name(s.agent), Instance: "demo", HelloClaims: claimCount,
		OnConnect: func() { s.connected.Store(true) },
		OnCommandFrom: func(text []byte, sender string) {
			p.commands <- fleetCommand{s.agent, bytes.Clone(text), sender}
		},
	}
	if p.opts.Fleet.Control {
		o.Socket.Accepts = fleet.Accepts()
	}
	return o
}

func (s *publisher) count(stats publish.Stats) {
	s.player.counts.accepted.Add(stats.Events - s.counted)
	s.counted = stats.Events
}

// Read returns the queued events as NDJSON. The input ends with the queue and,
// over a WebSocket, before each restart of the agent.
func (s *publisher) Read(b []byte) (int, error) {
	if s.unread.Len() == 0 {
		e, open := <-s.queue
		if !open {
			return 0, io.EOF
		}
		s.unread.Write(e.Text)
		s.unread.WriteByte('\n')
		s.restarted = e.Fresh && s.started && !s.player.opts.HTTP
		s.started = true
		if s.restarted {
			return 0, io.EOF
		}
	}
	return s.unread.Read(b)
}

// wait records a failure and backs off. It gives up if nothing is listening and
// only the closing events remain (DEMO-3).
func (s *publisher) wait(ctx context.Context, failure error) error {
	p := s.player
	if s.connected.Swap(false) || !p.opts.HTTP {
		p.counts.reconnects.Add(1)
	}
	p.counts.problem(failure)
	var lastTry <-chan struct{}
	if gone(failure) {
		select {
		case <-p.ending:
			return failure
		default:
			lastTry = p.ending // the relay may be back by then
		}
	}
	select {
	case <-time.After(s.backoff.Next(min(client.AskedWait(failure), maxRetryAfter))):
	case <-lastTry:
	case <-ctx.Done():
	}
	return ctx.Err()
}
