package publish

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// spareLife is how long a Spare waits for its command. Nothing answers the relay's pings
// meanwhile, or notices that the network has changed.
const spareLife = 10 * time.Second

// Spare is a connection that is opened while a command is still being prepared. It sends only
// its hello until [Command] takes it. Any goroutine may use it.
type Spare struct {
	// Immutable after construction.
	dialing *client.Task[*socketConn]
	expiry  *time.Timer

	// Atomic.
	isGone atomic.Bool // taken or closed
}

// OpenSpare starts to connect for a command with this [Order.Agent]. The caller must close
// the result.
func OpenSpare(ctx context.Context, relay *client.Relay, agent string) *Spare {
	s := &Spare{dialing: client.Start(ctx, func(ctx context.Context) (*socketConn, error) {
		return dial(ctx, relay.WithoutRedirects(), newHello("consumer", agent, "", nil))
	})}
	s.expiry = time.AfterFunc(spareLife, s.discard)
	return s
}

// Close closes the connection, unless a command has taken it.
func (s *Spare) Close() {
	s.expiry.Stop()
	s.discard()
}

func (s *Spare) discard() {
	wasGone := s.isGone.Swap(true)
	if wasGone {
		return
	}
	s.dialing.Stop()
	if conn, err := s.dialing.Wait(); err == nil {
		conn.abandon()
	}
}

// connect returns the order's spare connection, or else a new one, after sending the first frames.
func (c *command) connect(ctx context.Context, first [][]byte) (*socketConn, error) {
	if s := c.order.Spare; s != nil && !s.isGone.Swap(true) {
		defer s.dialing.Stop()
		defer context.AfterFunc(ctx, s.dialing.Stop)()
		// A failure may be old, or due to the requests that ran beside it, so it is not
		// reported. But the user does not wait for the same timeout twice.
		switch conn, err := s.dialing.Wait(); {
		case errors.Is(err, context.DeadlineExceeded):
			return nil, err
		case err != nil:
		case conn.wire.Send(ctx, first...) == nil:
			return conn, nil
		default:
			conn.abandon()
		}
	}
	h := newHello("consumer", c.order.Agent, "", nil)
	h.next = first
	return dial(ctx, c.relay, h)
}
