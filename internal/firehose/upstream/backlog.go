package upstream

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/firehose/state"
)

const (
	// quietTime is how long a host without a cursor may be silent before its
	// backlog is read. A busy host supplies the cursor with its first frame.
	quietTime = 3 * time.Second
	// quietRounds is how many times in a row a backlog must pause for quietTime,
	// and its host answer a ping, before it counts as complete.
	quietRounds = 2
	// backlogTime bounds the reading of a backlog.
	backlogTime = time.Minute
)

// findCursor gives a quiet host a cursor, so that a reconnect loses nothing
// (F73). The protocol cannot ask for the latest number, so a second connection
// reads the backlog to its end.
func (c *connection) findCursor(ctx context.Context) {
	h := c.h
	if !c.m.wait(ctx, quietTime) || h.cursor() != state.NoSeq {
		return
	}
	last, err := h.endOfBacklog(ctx)
	if err == nil {
		// If this connection is dead, the backlog may end in frames that it has
		// missed. If it is alive, they have come before the pong.
		err = c.answers(ctx)
	}
	if ctx.Err() != nil || h.cursor() != state.NoSeq {
		return
	}
	if err != nil {
		c.m.cfg.Log.Info("no cursor found for a quiet upstream", "host", h.name, "error", errorText(err))
		return
	}
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	if h.lastSeq == state.NoSeq {
		h.lastSeq, h.moved = last, true
	}
}

// endOfBacklog returns the last number that the host replays, or 0 if there is
// none. It publishes nothing.
func (h *host) endOfBacklog(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, backlogTime)
	defer cancel()
	ws, err := h.dial(ctx, 0)
	if err != nil {
		return 0, err
	}
	c := newConnection(h, ws)
	defer c.workers.Wait()
	defer func() { _ = ws.CloseNow() }()
	var latest atomic.Int64
	c.workers.Go(func() {
		defer cancel()
		c.trackLatest(&latest)
	})
	var last int64
	for rounds := 0; rounds < quietRounds; {
		if !h.m.wait(ctx, quietTime) || h.cursor() != state.NoSeq {
			return 0, errors.New("the backlog was not read to its end")
		}
		if err := c.answers(ctx); err != nil {
			return 0, err
		}
		rounds++
		if seq := latest.Load(); seq != last {
			last, rounds = seq, 0
		}
	}
	return last, nil
}

// trackLatest reads frames until the stream ends, and stores their highest sequence
// number in latest.
func (c *connection) trackLatest(latest *atomic.Int64) {
	for c.frame.Kind() != firehose.KindError {
		if _, err := c.read(); err != nil {
			return
		}
		_ = c.scanner.Scan(c.message, &c.frame) // a refused frame may have a number too
		latest.Store(max(latest.Load(), c.frame.Seq))
	}
}

// answers returns an error unless the host answers a ping in time.
func (c *connection) answers(ctx context.Context) error {
	answered, err := c.pinged(ctx)
	if err == nil && !answered {
		return errors.New("a ping was not answered")
	}
	return err
}
