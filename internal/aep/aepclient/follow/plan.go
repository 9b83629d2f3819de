package follow

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// The cursors that a client can name (R831).
const (
	cursorNow   = "now"
	cursorStart = "start"
)

// attempt makes requests until one fails. It returns nil only with Options.Once,
// when everything wanted has arrived.
func (f *follower) attempt(ctx context.Context) error {
	f.up, f.progress = false, false
	err := f.discover(ctx)
	switch {
	case err != nil:
		return err
	case f.o.Once && len(f.o.From) > 0 && f.cursor == "":
		return f.replayPositions(ctx) // a cursor would add the other sessions
	case !f.offers.cursors:
		return f.fallBack(ctx)
	case f.byPosition:
		err = f.convert(ctx)
	case f.cursor != "":
	case len(f.o.From) > 0:
		err = f.startAtPositions(ctx)
	case f.o.Since == "" && f.notBefore.Unix() > 0 && !f.inherited:
		// Learn what precedes the start, since an emitter may resend it later.
		err = f.read(ctx, &request{all: true, muted: true})
	}
	if err != nil {
		return err
	}
	r := &request{live: !f.o.Once, cursor: cmp.Or(f.cursor, f.o.Cursor)}
	switch {
	case r.cursor != "":
	case f.o.Since != "":
		r.since = f.o.Since
	case f.notBefore.Unix() > 0:
		r.since = ageOf(f.notBefore)
	case f.o.All:
		r.cursor = cursorStart
	default:
		r.cursor = cursorNow
	}
	return f.read(ctx, r)
}

// ageOf returns a time as an age, so that the relay's clock may differ. It rounds up.
func ageOf(t time.Time) string { return fmt.Sprintf("%ds", max(time.Since(t), 0)/time.Second+1) }

// offers are the extensions that a relay's discovery document announces.
type offers struct{ cursors, heartbeat bool }

// discover sets f.offers. Each attempt asks, because the relay may have been replaced.
func (f *follower) discover(ctx context.Context) error {
	ctx, cancel := client.WithSilenceTimeout(ctx, f.o.Silence, context.DeadlineExceeded)
	defer cancel()
	req, err := f.o.Relay.Request(ctx, http.MethodGet, "/.well-known/aep", nil, nil)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrOptions, err)
	}
	resp, err := f.o.Relay.Do(req)
	if err != nil {
		return client.WithoutURL(err)
	}
	defer func() { _ = resp.Body.Close() }()
	// A proxy's page must not make a reader go on without its cursor, which could lose events.
	wantsDocument := f.offers.cursors && resp.StatusCode != http.StatusNotFound
	if resp.StatusCode != http.StatusOK {
		if err := f.refused(resp, 0); !client.Refused(err) || wantsDocument {
			return err
		}
		f.offers = offers{}
		return nil // the request for events reports a refusal that matters
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil {
		return client.WithoutURL(err)
	}
	if wantsDocument && !json.Valid(body) {
		return errNoDiscovery
	}
	f.offers = offers{}
	var discovery frame
	if json.Unmarshal(body, &discovery) == nil {
		has := discovery.Capabilities.Experimental
		f.offers = offers{cursors: has.Cursor, heartbeat: has.Release} // a relay with releases has heartbeats too
	}
	return nil
}

// startAtPositions replays Options.From. It takes its cursor first, so that no
// event falls between the replay and the live stream.
func (f *follower) startAtPositions(ctx context.Context) error {
	if f.start.reached == "" {
		f.start = request{cursor: cursorNow, muted: true}
		if err := f.read(ctx, &f.start); err != nil {
			return err
		}
	}
	err := f.replayPositions(ctx)
	if err == nil {
		f.cursor = f.start.reached
		f.positions = positions{}
		f.byPosition = false
		f.dirty = true
	}
	return err
}

// replayPositions reads what the relay's buffers hold after the positions.
func (f *follower) replayPositions(ctx context.Context) error {
	r := &request{covered: f.cover(), named: true}
	var whole bool
	if r.from, whole = f.positions.newest(f.fromLimit, maxQueryBytes); !whole {
		r.from, r.all = nil, true
	}
	return f.read(ctx, r)
}

// fallBack follows a relay without cursors (R873).
func (f *follower) fallBack(ctx context.Context) error {
	f.dated = true
	r := &request{live: !f.o.Once, all: f.o.All || f.restarted}
	if r.all {
		r.covered = f.cover()
		return f.read(ctx, r)
	}
	room := maxQueryBytes
	if f.o.Socket {
		room = maxFrameBytes
	}
	var whole bool
	r.from, whole = f.positions.newest(f.fromLimit, room)
	r.incomplete = !whole || f.byPosition || (f.cursor+f.o.Cursor != "" && f.o.Cursor != cursorNow)
	return f.read(ctx, r)
}
