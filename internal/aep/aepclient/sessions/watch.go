package sessions

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"time"

	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/internal/client"
)

// The types of frames.
const (
	Snapshot    = "snapshot" // the rows up to SnapshotEnd replace all others
	Row         = "row"
	SnapshotEnd = "snapshot.end"
	RowRemoved  = "row.removed"
)

const (
	// maxSilence is how long a stream may be silent: more than two heartbeats.
	maxSilence = 35 * time.Second
	// maxRetryWait is short, because a person is waiting.
	maxRetryWait = 5 * time.Second
)

const cannotWatch = "it cannot stream its session list: leave out --watch"

var errSilent = errors.New("the relay has stopped sending heartbeats")

// Frame is one message of a watch.
type Frame struct {
	Type       string     `json:"type"`
	Now        time.Time  `json:"now"`         // the relay's clock, in a Snapshot
	Outdated   string     `json:"outdated"`    // in a Snapshot: why its rows may be old, or ""
	AnswersFor AnswersFor `json:"answers_for"` // in a Snapshot
	Session               // a RowRemoved has only the name and the fleet
	Text       []byte     `json:"-"` // as it came
}

// ParseFrame decodes a frame, which borrows text. It reports false for a type
// that is none of the four, such as a heartbeat's.
func ParseFrame(text []byte) (f Frame, ok bool, err error) {
	err = json.Unmarshal(text, &f)
	f.Text = text
	switch f.Type {
	case Snapshot, Row, SnapshotEnd, RowRemoved:
		return f, err == nil, err
	}
	return Frame{}, false, nil
}

// Watcher receives a watch, on the goroutine that calls Watch.
type Watcher interface {
	// Frame takes the next frame, whose Text is borrowed until return. An error
	// ends the watch.
	Frame(Frame) error
	// Outage says why there is no connection. The next Snapshot ends the outage.
	Outage(text string)
}

// Watch passes the frames of the matching sessions to w, and reconnects whenever
// the stream ends. It returns nil when ctx ends. The error is a *client.Refusal
// or that of w.
func Watch(ctx context.Context, r *client.Relay, f Filter, w Watcher) error {
	return watch{relay: r, filter: f, watcher: w, silence: maxSilence, pause: client.Pause}.run(ctx)
}

// watch is immutable. Tests shorten its waits.
type watch struct {
	relay   *client.Relay
	filter  Filter
	events  string // a filter that all of a session's events must match, or ""
	watcher Watcher
	silence time.Duration
	pause   func(context.Context, time.Duration) error
}

func (w watch) run(ctx context.Context) error {
	retry := client.NewReconnector(w.pause, func(kind client.NoticeKind, reason string) {
		w.watcher.Outage(client.OutageText(kind, reason))
	})
	retry.Longest = maxRetryWait
	var tolerance client.Tolerance
	connected := func() {
		retry.Connected()
		tolerance.Served()
	}
	isFinal := func(err error) bool { return client.Refused(err) && !tolerance.Outlasts(w.relay, err) }
	return retry.Run(ctx, func(ctx context.Context) error { return w.attempt(ctx, connected) }, isFinal)
}

// attempt serves one connection and never returns nil.
func (w watch) attempt(ctx context.Context, connected func()) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	query := url.Values{"watch": {"1"}}
	maps.Copy(query, w.filter)
	if w.events != "" {
		query.Set("filter", w.events)
	}
	req, err := w.relay.Request(ctx, http.MethodGet, "/sessions", query, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Accept", "text/event-stream")
	resp, err := w.relay.Do(req)
	if err != nil {
		return client.WithoutURL(err)
	}
	defer resp.Body.Close()
	switch kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")); {
	case resp.StatusCode != http.StatusOK:
		return answerError(w.relay, resp, noRoute)
	case kind == "application/json": // the relay has ignored the parameter
		return &client.Refusal{Text: cannotWatch}
	case kind != "text/event-stream":
		return &client.Refusal{Text: fmt.Sprintf("%s did not answer with an event stream: is this a Sluice relay?", w.relay)}
	}
	connected()
	return w.read(ctx, resp.Body, func() { cancel(errSilent) })
}

// read passes on the frames of a stream. It calls giveUp if a read takes too
// long; time spent on the watcher's output does not count.
func (w watch) read(ctx context.Context, body io.Reader, giveUp func()) error {
	decoder, buf := sse.Decoder{MaxLineBytes: maxListBytes, MaxEventBytes: maxListBytes}, make([]byte, 64<<10)
	take := func(item sse.Item) error { return w.take(ctx, item) }
	for {
		timer := time.AfterFunc(w.silence, giveUp)
		n, err := body.Read(buf)
		timer.Stop()
		// A heartbeat comes whole, so a read that ends within a frame has a part of a row.
		if n > 0 && !bytes.HasSuffix(buf[:n], []byte("\n\n")) {
			client.ReportProgress(ctx, 0)
		}
		if err := decoder.Feed(buf[:n], take); err != nil {
			return err
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return client.ErrEnded
		} else if err != nil {
			return client.WithoutURL(err)
		}
	}
}

func (w watch) take(ctx context.Context, item sse.Item) error {
	if item.Kind != sse.KindEvent {
		return nil
	}
	f, ok, err := ParseFrame(item.Data)
	if err != nil {
		return fmt.Errorf("the relay has sent an invalid frame: %w", err)
	}
	if ok {
		client.ReportProgress(ctx, len(item.Data))
		if err := w.watcher.Frame(f); err != nil {
			return client.SinkError{Err: err}
		}
	}
	return nil
}
