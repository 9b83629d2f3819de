package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/internal/client"
)

// readBytes is the size of one read of a stream.
const readBytes = 64 << 10

// headSlack is how much longer than an event's text its line may be.
const headSlack = 4 << 10

// watch cancels a context when a read takes too long. Time spent blocked on
// output does not count.
type watch struct {
	timer  *time.Timer
	limit  time.Duration
	silent atomic.Bool
}

func newWatch(cancel context.CancelFunc, limit time.Duration) *watch {
	w := &watch{limit: limit}
	w.timer = time.AfterFunc(limit, func() {
		w.silent.Store(true)
		cancel()
	})
	return w
}

func (w *watch) begin() { w.timer.Reset(w.limit) }

// end stops the timer and returns err, or errSilent if the timeout caused it.
func (w *watch) end(err error) error {
	w.timer.Stop()
	if err != nil && w.silent.Load() {
		return errSilent
	}
	return err
}

// stream reads GET /stream until it ends, and never returns nil for one that
// is live. A replay ends with nil if it was complete.
func (f *follower) stream(ctx context.Context, r *request, emit emitter) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	req, err := f.o.Relay.StreamRequest(ctx, f.query(r))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrOptions, err)
	}
	// With Cache-Control: no-cache too, the relay would take this for a browser
	// and answer with an empty stream in place of a refusal.
	req.Header.Set("Accept", "text/event-stream")
	resp, err := f.o.Relay.HTTP.Do(req)
	if err != nil {
		return client.WithoutURL(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return f.refused(resp, len(r.from))
	}
	if kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")); kind != "text/event-stream" {
		return &client.Refusal{Status: resp.StatusCode, Text: "the answer is " + client.Clean(kind) + ", not an event stream: is this a relay?"}
	}
	if f.o.ShowFleet && resp.Header.Get(aep.ShowFleetHeader) != "1" {
		return errNoFleets
	}
	up := &batch{}
	up.add(item{what: isUp})
	if err := emit(up); err != nil {
		return err
	}
	w := newWatch(cancel, f.o.Silence)
	defer w.timer.Stop()
	return f.readStream(client.StreamBody(resp), r, w, emit)
}

func (f *follower) readStream(body io.Reader, r *request, w *watch, emit emitter) error {
	limit := f.o.MaxEventBytes + headSlack
	replay := client.Replay{Decoder: sse.Decoder{MaxLineBytes: limit, MaxEventBytes: limit}}
	buf := make([]byte, readBytes)
	for {
		w.begin()
		n, err := body.Read(buf)
		err = w.end(err)
		b := &batch{data: make([]byte, 0, n)}
		tooLong := replay.Feed(buf[:n], b.sse)
		if cursor := cursorOf(replay.Decoder.LastEventID()); cursor != "" {
			b.add(item{what: isCursor, cursor: cursor}) // a block may have an id alone
		}
		if len(b.items) > 0 {
			if err := emit(b); err != nil {
				return err
			}
		}
		switch {
		case tooLong != nil:
			return f.tooLong()
		case !r.live && replay.Complete(err == io.EOF):
			return nil
		case errors.Is(err, io.EOF):
			return errEnded
		case err != nil:
			return client.WithoutURL(err)
		}
	}
}
