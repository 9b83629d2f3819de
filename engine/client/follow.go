package client

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

const (
	// streamSilence is three heartbeats of a relay that has confirmed no shorter one (R274).
	streamSilence = 75 * time.Second
	// maxRememberedEvents is more than a publisher resends after a reconnect.
	maxRememberedEvents = 16_384
)

// FollowOptions selects what [Client.Follow] reads.
type FollowOptions struct {
	// Filter has a value, or a list of values, for each attribute to test, such as
	// {"type": "attention.*"}. Nil selects all events.
	Filter map[string]any
	// Cursor is "now", the default; "start"; or the Cursor of an earlier Item.
	Cursor string
	// Delay is how long the relay may hold routine events to send them together.
	// Zero is the relay's default, and a negative value asks for none.
	Delay time.Duration
	// ShowFleet sets [Item.Fleet], and keeps equal IDs in two fleets from counting as
	// repeats. Use it with a token that reads several fleets. If the relay is too old
	// for that, the error has [KindRefused] and the reason "unsupported".
	ShowFleet bool
	// Compress lets the relay compress events, which saves its time when many readers
	// have the same filter. Their sizes on the network then depend on their content.
	Compress bool
}

// Item is an event, or a gap at which events may be missing.
type Item struct {
	Event  *Event // nil for a gap
	Fleet  string // of the event, with [FollowOptions.ShowFleet]; no publisher can forge it
	Gap    string // the reason, such as "trimmed"
	Cursor string // resumes right after this item
}

// Follow yields the selected events once and in order, also over a restart of the
// relay. It starts to read when the loop does, and reads only as fast as the loop
// runs.
//
// An error is the last pair. It has [KindUnreachable] only if no stream opens within
// [Options.Timeout] of the start; later outages are waited out. A token from a function
// or a file may be refused for as long. Close ends the loop without an error.
func (c *Client) Follow(ctx context.Context, o FollowOptions) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		f := &follower{
			client: c, attempts: attempts{relay: c.relay}, cursor: cmp.Or(o.Cursor, "now"),
			seen: memory[struct{}]{limit: maxRememberedEvents}, yield: yield, showFleet: o.ShowFleet,
		}
		if err := f.run(ctx, o); err != nil {
			yield(Item{}, err)
		}
	}
}

// follower is the state of one loop over Follow (R2763).
type follower struct {
	attempts
	client *Client
	cursor string
	seen   memory[struct{}]
	yield  func(Item, error) bool
	start  *time.Timer // gives up unless a stream opens

	showFleet bool
}

var errNoFleets = errors.New("the relay is too old to name each event's fleet")

var errJump = errors.New("the clock has jumped")

// errLeft means that the caller has left the loop.
var errLeft = errors.New("the loop has ended")

func (f *follower) run(caller context.Context, o FollowOptions) error {
	if f.client.life.Err() != nil {
		return errClosed
	}
	query := url.Values{"heartbeat_ms": {strconv.FormatInt(f.client.options.Heartbeat.Milliseconds(), 10)}}
	if err := setFilter(query, o.Filter); err != nil {
		return err
	}
	if o.Delay != 0 {
		query.Set("delay", strconv.FormatInt(max(o.Delay.Milliseconds(), 0), 10)+"ms")
	}
	if o.ShowFleet {
		query.Set("show_fleet", "1")
	}
	if o.Compress {
		query.Set("compress", "1")
	}
	ctx, cancel := f.client.untilClose(caller)
	defer cancel(nil)
	f.start = time.AfterFunc(f.relay.timeout, func() { cancel(errSilent) })
	defer f.start.Stop()
	var outage error
	for ctx.Err() == nil {
		query.Set("cursor", f.cursor)
		err := f.stream(ctx, query)
		if errors.Is(err, errLeft) {
			return nil
		}
		if ctx.Err() != nil {
			break
		}
		if errors.Is(err, errJump) {
			continue
		}
		if refusal := f.relay.filterRefusal(err); refusal != nil {
			return refusal
		}
		if errors.Is(err, errNoFleets) && !f.worked { // later, an upgrade may not have reached every node
			return failure(KindRefused, "unsupported", "%v", err)
		}
		if final := f.final(err); final != nil {
			return final
		}
		if f.isLockedOut() {
			return f.relay.explain(err)
		}
		if f.isNews {
			f.client.problems.report(f.relay.explain(err))
		}
		outage = err
		f.pause(ctx, err)
	}
	switch {
	case caller.Err() != nil:
		return cancelled(caller)
	case f.client.life.Err() != nil:
		return nil
	}
	return f.relay.explain(outage)
}

func setFilter(query url.Values, filter map[string]any) error {
	if len(filter) == 0 {
		return nil
	}
	text, err := marshal(filter)
	query.Set("filter", string(text))
	return err
}

// filterRefusal returns the error for a request that failed for its filter, or else nil.
func (r *relay) filterRefusal(err error) error {
	if refusal := r.verdict(err); refusal != nil && refusal.status == http.StatusBadRequest {
		return failure(KindRefused, "invalid-filter", "the relay refuses the filter: %s", refusal.detail)
	}
	return nil
}

// stream returns why one connection has ended.
func (f *follower) stream(ctx context.Context, query url.Values) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	response, err := f.relay.get(ctx, "/stream", query, "text/event-stream")
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	patience := patienceFor(response.Header.Get("Sluice-Heartbeat-Ms"), streamSilence)
	body := transport.NewWatchdog(patience, func() { cancel(errSilent) }).Reader(response.Body)
	// A stream cannot ping, so a new one is the only check.
	go watchClock(ctx, func() { cancel(errJump) })
	var retry time.Duration
	isOpen := false
	err = readStream(response.Header, body, func(b block) error {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case isOpen, b.id == "" && b.data == nil: // a refusal, also a proxy's, has only a retry
			retry = cmp.Or(b.retry, retry)
		case f.showFleet && response.Header.Get("Sluice-Show-Fleet") != "1":
			return errNoFleets // it would pass on what publishers claim (R2808)
		default: // the opening, whose retry is meant for an EventSource
			isOpen = true
			retry = 0
			f.start.Stop()
			f.succeeded()
		}
		return f.deliver(b)
	})
	if ctx.Err() != nil && !errors.Is(err, errLeft) {
		return context.Cause(ctx)
	}
	return &retryError{err, retry}
}

func (f *follower) deliver(b block) error {
	f.cursor = cmp.Or(b.id, f.cursor)
	item := Item{Cursor: f.cursor}
	switch data := parseObject(b.data); {
	case data == nil:
		return nil
	case b.name == "gap":
		item.Gap = cmp.Or(data.text("reason"), "unknown")
	case b.name == "":
		item.Event = new(eventOf(data))
		identity := item.Event
		if f.showFleet {
			item.Fleet = data.text("sluicefleet")
			identity = &Event{Source: item.Fleet + " " + item.Event.Source, ID: item.Event.ID} // no fleet has a space
		}
		if _, repeated := f.seen.remember(identity, struct{}{}); repeated {
			return nil
		}
	default:
		return nil
	}
	if !f.yield(item, nil) {
		return errLeft
	}
	return nil
}

// block is a message of server-sent events. Its data is transferred.
type block struct {
	name, id string
	data     []byte
	retry    time.Duration
}

// readStream is readBlocks for a body that may be in gzip.
func readStream(header http.Header, body io.Reader, handle func(block) error) error {
	if header.Get("Content-Encoding") != "gzip" {
		return readBlocks(body, handle)
	}
	text, err := gzip.NewReader(body)
	if err != nil {
		return err
	}
	return readBlocks(text, handle)
}

// readBlocks passes each complete block to handle, until either fails.
func readBlocks(r io.Reader, handle func(block) error) error {
	tooLong := failure(KindRefused, "limit-exceeded", "an event is longer than 16 MiB")
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 32<<10), maxMessageBytes+1<<10)
	var b block
	for lines.Scan() {
		field, text, _ := bytes.Cut(lines.Bytes(), []byte(":"))
		text = bytes.TrimPrefix(text, []byte(" "))
		switch string(field) {
		case "event":
			b.name = string(text)
		case "id":
			b.id = string(text)
		case "retry":
			b.retry = waitOf(string(text), time.Millisecond)
		case "data":
			if len(b.data)+len(text) > maxMessageBytes {
				return tooLong
			}
			if b.data != nil {
				b.data = append(b.data, '\n')
			}
			b.data = append(b.data, text...)
		}
		if len(lines.Bytes()) == 0 {
			if err := handle(b); err != nil {
				return err
			}
			b = block{}
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return tooLong
	}
	return cmp.Or(lines.Err(), errors.New("the stream has ended"))
}
