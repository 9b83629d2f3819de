package upstream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/client"
)

// keptBytes limits the buffer capacity kept between messages.
const keptBytes = 1 << 20

// pieceBytes is the most that one read takes, and how much of a message counts as a sign
// of life. A read returns only when its buffer is full, and no pong can arrive in the
// middle of a frame.
const pieceBytes = 16 << 10

// connection is one connection to a host. The host's goroutine owns all but its
// atomic fields.
type connection struct {
	// Immutable after construction.
	m  *Manager
	h  *host
	id int64 // the host's row ID
	ws *websocket.Conn

	// Owned by the goroutine.
	scanner    firehose.Scanner
	frame      firehose.Frame // borrows message
	message    []byte
	limited    io.LimitedReader // of the current message; a field saves an allocation
	last       int64            // highest sequence number so far (F60)
	progressed bool
	infoLogged bool // an #info was logged

	// Atomic.
	busy     atomic.Bool    // the reader is processing a message
	received atomic.Int64   // messages, and pieces of a large one
	silent   atomic.Bool    // closed by keepAlive
	workers  sync.WaitGroup // the goroutines that end with the connection
}

// newConnection accepts a nil ws, for a connection that handles messages but
// cannot read them.
func newConnection(h *host, ws *websocket.Conn) *connection {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	return &connection{m: h.m, h: h, id: h.row.ID, ws: ws, scanner: firehose.Scanner{MaxFrameBytes: h.m.cfg.MaxFrameBytes}}
}

// readAll reads and handles messages until an error occurs.
func (c *connection) readAll(ctx context.Context) error {
	for {
		kind, err := c.read()
		switch {
		case err != nil && c.silent.Load():
			return failed(failSilent, err)
		case err != nil:
			return failed(failLost, err)
		}
		c.busy.Store(true)
		c.received.Add(1)
		c.h.counts.frames.Add(1)
		switch {
		case kind != websocket.MessageBinary:
			c.skip(0, failed(dropText, errors.New("message is not binary")))
		case len(c.message) > c.m.cfg.MaxFrameBytes:
			c.skip(0, c.tooBig(firehose.Reason(firehose.ErrFrameTooBig)))
		default:
			err = c.handle(ctx)
		}
		c.busy.Store(false)
		if err != nil {
			return err
		}
	}
}

// read reads the next message. It discards an oversized one, and leaves
// c.message one byte longer than the limit.
func (c *connection) read() (websocket.MessageType, error) {
	kind, r, err := c.ws.Reader(context.Background())
	if err != nil {
		return kind, err
	}
	if cap(c.message) > keptBytes {
		c.message = nil
	}
	c.limited = io.LimitedReader{R: r, N: int64(c.m.cfg.MaxFrameBytes) + 1}
	if c.message, err = c.appendAll(c.message[:0], &c.limited); err != nil || c.limited.N > 0 {
		return kind, err
	}
	for {
		switch _, err := r.Read(c.message[:min(len(c.message), pieceBytes)]); {
		case errors.Is(err, io.EOF):
			return kind, nil
		case err != nil:
			return kind, err
		}
		c.received.Add(1)
	}
}

// appendAll reads r to its end. The caller must limit r.
func (c *connection) appendAll(dst []byte, r io.Reader) ([]byte, error) {
	for {
		if len(dst) == cap(dst) {
			dst = append(dst, 0)[:len(dst)]
		}
		n, err := r.Read(dst[len(dst):min(len(dst)+pieceBytes, cap(dst))])
		if len(dst)/pieceBytes != (len(dst)+n)/pieceBytes {
			c.received.Add(1)
		}
		dst = dst[:len(dst)+n]
		switch {
		case errors.Is(err, io.EOF):
			return dst, nil
		case err != nil:
			return dst, err
		}
	}
}

// handle processes the current message (F58 to F62). An error ends the
// connection.
func (c *connection) handle(ctx context.Context) error {
	f := &c.frame
	if err := c.scanner.Scan(c.message, f); err != nil {
		c.skip(f.Seq, refusal(err))
		c.pass(f.Seq)
		return nil
	}
	switch f.Kind() {
	case firehose.KindInfo:
		c.h.counts.infos.Add(1)
		if string(f.Name) == firehose.OutdatedCursor {
			return c.h.tellGap(ctx, gapOutdated)
		}
		if !c.infoLogged {
			c.infoLogged = true
			c.m.cfg.Log.Info("upstream sent an info frame", "host", c.h.name, "name", client.Clean(string(f.Name)), "message", client.Clean(string(f.Message)))
		}
		return nil
	case firehose.KindError:
		reason := failError
		if string(f.Name) == firehose.FutureCursor {
			reason = failFuture
			c.h.noteRefused()
		}
		return failed(reason, fmt.Errorf("host says %.100q: %.100q", f.Name, f.Message))
	}
	if f.Seq <= c.last {
		c.h.counts.drop(dropOldSeq)
		return nil
	}
	if c.h.refused.Load() { // its numbering may have restarted and passed the cursor
		if err := c.h.tellGap(ctx, gapFuture); err != nil {
			return err
		}
		c.h.refused.Store(false)
	}
	return c.process(ctx)
}

// skip counts and logs a refused frame; seq is 0 if it could not be read. The
// connection goes on, because a new one would get the same frame again (F58).
func (c *connection) skip(seq int64, why error) {
	reason := reasonOf(why)
	c.h.counts.drop(reason)
	if unlogged, ok := c.h.skips.Allow(c.m.cfg.Now()); ok {
		c.m.cfg.Log.Warn("upstream frame skipped", "host", c.h.name, "seq", seq, "after", c.last,
			"reason", reason, "error", client.Clean(errors.Unwrap(why).Error()), "lines_left_out", unlogged)
	}
}

// refusal turns an error of the codec into a failure.
func refusal(err error) error {
	if scan, ok := errors.AsType[*firehose.ScanError](err); ok {
		err = scan.Err
	}
	return failed(firehose.Reason(err), err)
}

func (c *connection) tooBig(reason string) error {
	return failed(reason, fmt.Errorf("frame is larger than %d bytes (FIREHOSE_MAX_FRAME_BYTES)", c.m.cfg.MaxFrameBytes))
}

// pass advances the cursor past a dropped frame, if its number could be read.
func (c *connection) pass(seq int64) {
	if seq <= c.last {
		return
	}
	c.last, c.progressed = seq, true
	c.m.advance(c.h, seq, nil)
}
