package follow

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// subscribeWait is how long after the response head a subscription is assumed
// to exist, if the relay sends nothing.
const subscribeWait = time.Second

// connection is the state of one connection attempt: the live request and the
// replays beside it. The replays start once the live subscription exists, so
// that no event falls between the two.
type connection struct {
	number         int      // counts from 1
	request        *request // the live one; nil with Options.Once
	replays        []*request
	live, replay   *pump
	liveC, replayC chan *batch // nil while there is nothing to read

	up       bool // the relay accepted a request
	progress bool // an event reached the sink
	// complete: a session first seen now is wanted from its start, because it
	// began during this run, or everything is wanted, or a search covered all
	// sessions. Events below its first one may still arrive.
	complete bool

	// Input to refetch.
	behind   bool      // the relay reported that it dropped events
	stalled  bool      // the reader was blocked for so long that it may have
	earliest time.Time // the attempt's start, or the time of its oldest live event
}

// connect starts a connection. Its goroutines end with ctx.
func (f *follower) connect(ctx context.Context, wg *sync.WaitGroup) {
	c := &f.conn
	*c = connection{number: c.number + 1, earliest: f.now()}
	f.checkEmpty(ctx)
	live, replays := f.plan()
	c.request, c.replays = live, replays
	if live == nil {
		f.startReplays(ctx, wg)
		return
	}
	c.live = startPump(ctx, wg, func(emit emitter) error { return f.readLive(ctx, live, emit) })
	c.liveC = c.live.batches
}

// startReplays does nothing if the replays have already started.
func (f *follower) startReplays(ctx context.Context, wg *sync.WaitGroup) {
	if c, replays := &f.conn, f.conn.replays; c.replay == nil {
		c.replay = startPump(ctx, wg, func(emit emitter) error { return f.readReplays(ctx, replays, emit) })
		c.replayC = c.replay.batches
	}
}

// runConnection connects and handles batches until the connection ends. It
// returns nil only if everything wanted has arrived.
func (f *follower) runConnection(parent context.Context) (err error) {
	ctx, cancel := context.WithCancel(parent)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	f.connect(ctx, &wg)
	c := &f.conn
	defer func() {
		if parent.Err() != nil && f.o.State != "" {
			f.dropResumable()
		}
		if !client.SinkFailed(err) {
			err = errors.Join(f.releaseHeld(), err)
		}
		f.catchUp = catchUp{}
	}()
	save := time.NewTicker(client.SaveEvery)
	defer save.Stop()
	var quiet <-chan time.Time // the relay has said nothing yet
	for turn := f.now(); ; {
		// The ticker wakes this loop every second, so a longer gap is a stall.
		now := f.now()
		c.stalled, turn = c.stalled || now.Sub(turn) >= f.o.stall, now
		select {
		case b, ok := <-c.liveC:
			if !ok {
				return f.endError(c.live.err, c.request)
			}
			signs, err := f.takeBatch(b)
			if err != nil {
				return err
			}
			if c.up && signs {
				f.startReplays(ctx, &wg)
			} else if c.up && quiet == nil {
				quiet = time.After(subscribeWait)
			}
		case <-quiet:
			f.startReplays(ctx, &wg)
		case b, ok := <-c.replayC:
			if done, err := f.takeReplays(b, ok); done || err != nil {
				return err
			}
		case <-save.C:
			if err := f.saveSoon(); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		if len(c.liveC) == 0 && len(c.replayC) == 0 {
			if err := f.flush(); err != nil {
				return err
			}
		}
	}
}

// takeReplays handles a replay batch, or the end of the replays. done reports
// that the run is complete.
func (f *follower) takeReplays(b *batch, more bool) (done bool, err error) {
	if more {
		_, err := f.takeBatch(b)
		return false, err
	}
	c := &f.conn
	if c.replay.err != nil {
		return false, f.endError(c.replay.err, c.replays...)
	}
	c.replayC = nil
	return c.live == nil, f.finishCatchUp()
}

func (f *follower) readLive(ctx context.Context, r *request, emit emitter) error {
	if f.o.Socket {
		return f.socket(ctx, r, emit)
	}
	return f.stream(ctx, r, emit)
}

// readReplays reads one replay after the other.
func (f *follower) readReplays(ctx context.Context, replays []*request, emit emitter) error {
	for _, r := range replays {
		err := f.stream(ctx, r, emit)
		if errors.Is(err, errSearch) {
			b := &batch{req: r}
			b.add(item{what: isIncomplete})
			err = emit(b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// endError returns why a connection ended. After errTooMany it halves the
// positions per request; at zero, plan requests everything instead.
func (f *follower) endError(err error, requests ...*request) error {
	if errors.Is(err, errTooMany) {
		longest := 0
		for _, r := range requests {
			longest = max(longest, len(r.from))
		}
		f.fromLimit = min(f.fromLimit, longest) / 2
	}
	if err == nil {
		err = errEnded
	}
	return err
}

// takeBatch handles a batch. signs reports whether the relay sent anything
// besides accepting the request.
func (f *follower) takeBatch(b *batch) (signs bool, err error) {
	f.heard = f.now()
	var end error
	for i := range b.items {
		it := &b.items[i]
		signs = signs || it.what != isUp
		switch it.what {
		case isEvent:
			take := f.takeLive
			if !b.req.live {
				take = func(text []byte) error { return f.takeReplay(b.req, text) }
			}
			err = take(b.text(it))
		case isUp:
			f.accepted()
		case isBoot:
			if !f.o.Once && !b.req.live && it.text != f.boot {
				return signs, errEnded // the live connection is still to the old relay
			}
			if f.checkBoot(it.text) {
				return signs, errRestarted
			}
		case isGap:
			if b.req.live || !b.req.all || f.covers(b.req, it.session) {
				f.gap(it)
			}
		case isShed:
			f.notice(Notice{Kind: Shed, Count: it.n})
			f.conn.behind, end = true, errShed
		case isClosing:
			f.notice(Notice{Kind: Closing, Text: client.Clean(it.text)})
			f.conn.behind = f.conn.behind || it.text == "overrun" || it.text == "backpressure"
		case isRetry:
			f.link.Retry = time.Duration(min(it.n, client.MaxRetryAfter.Milliseconds())) * time.Millisecond
		case isIncomplete:
			f.conn.complete, f.catchUp.searchAborted = f.startedEmpty, true
			f.notice(Notice{Kind: Incomplete})
		}
		if err != nil {
			return signs, err
		}
	}
	return signs, end
}

// accepted records that the relay accepted a request.
func (f *follower) accepted() {
	if f.link.Connected() {
		f.notice(Notice{Kind: Connected})
	}
	f.conn.up, f.resumed = true, true
}

// checkBoot detects a restart by the boot ID (R55). It reports whether it
// rewound any positions: the new relay's sessions may be numbered from the
// start again.
func (f *follower) checkBoot(boot string) (rewound bool) {
	bootFromFile := f.bootFromFile
	f.bootFromFile = false
	if f.boot == boot {
		return false
	}
	if f.boot != "" {
		if f.link.Connected() { // over a socket the boot id comes before the request is accepted
			f.notice(Notice{Kind: Connected})
		}
		n := Notice{Kind: Restarted}
		if bootFromFile {
			n.Text = "another relay, or one that was restarted"
		}
		f.notice(n)
		f.outage.restarted = true
		rewound = f.tracks.rewind()
	}
	f.boot, f.dirty = boot, true
	return rewound
}

// checkEmpty asks, before the first connection, whether the relay is empty. If
// so, every session seen later began during this run.
func (f *follower) checkEmpty(ctx context.Context) {
	if f.resumed || f.o.All || f.o.Once || f.o.State != "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req, err := f.o.Relay.Request(ctx, http.MethodGet, "/healthz", nil, nil)
	if err != nil {
		return
	}
	resp, err := f.o.Relay.HTTP.Do(req)
	if err != nil {
		return
	}
	defer func() { _ = resp.Body.Close() }()
	var health struct{ Sessions *int64 }
	body, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	f.startedEmpty = err == nil && json.Unmarshal(body, &health) == nil && health.Sessions != nil && *health.Sessions == 0
}
