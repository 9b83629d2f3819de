package store_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R835.
func TestSocketGetsCursorsWithinABacklog(t *testing.T) {
	t.Parallel()
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		from := `"cursor":"` + r.PublishAs("blue", "b0") + `"`
		ids := publishBacklog(r)
		wantCursorsWithin(t, "from the window", r.CursorSocket("blue", from), ids, 1)
		r.TurnWindow()
		wantCursorsWithin(t, "from the past", r.CursorSocket("blue", from), ids, 1)

		c := r.CursorSocket("blue", `"filter":{}`)
		c.Say(`{"type":"subscribe","id":"2",` + from + `}`)
		wantCursorsWithin(t, "beside a live subscription", c, ids, 1)
	})
}

// Covers R835.
func TestCursorFollowsTheCopiesForAllSubscriptions(t *testing.T) {
	t.Parallel()
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		c := r.CursorSocket("blue", `"cursor":"now"`)
		c.Stall()
		c.Say(`{"type":"subscribe","id":"2"}`)
		ids := publishBacklog(r)
		c.Room(simloop.Unlimited)
		wantCursorsWithin(t, "two subscriptions", c, ids, 2)
	})
}

// Covers R835.
func TestCompressedSocketGetsCursorsWithinABacklog(t *testing.T) {
	t.Parallel()
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		cursor := r.PublishAs("blue", "b0")
		ids := publishBacklog(r)
		f := func(what string) {
			t.Helper()
			c := &aeptest.CursorClient{Wire: r.JoinCompressed("blue"), IsSocket: true}
			c.Say(`{"type":"subscribe","id":"q","cursor":"` + cursor + `"}`)
			wantCursorsWithin(t, what, c, ids, 1)
			if got := len(c.Received()); got > 50<<10 {
				t.Errorf("%s: %d bytes, so the backlog was not compressed", what, got)
			}
		}
		f("from the window")
		r.TurnWindow()
		f("from the past")
	})
}

func TestOnlyEventsCountAsDeliveries(t *testing.T) {
	t.Parallel()
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		cursor := r.PublishAs("blue", "b0")
		ids := publishBacklog(r)
		f := func(what string, subscribe func()) {
			t.Helper()
			before := r.Worker.Set().Stats().Deliveries
			subscribe()
			r.Settle()
			if got := r.Worker.Set().Stats().Deliveries - before; got != int64(len(ids)) {
				t.Errorf("%s: %d deliveries of %d events", what, got, len(ids))
			}
		}
		socket := func() { r.CursorSocket("blue", `"cursor":"`+cursor+`"`) }
		stream := func() { r.CursorStream("blue", "cursor="+cursor) }
		f("a socket, from the window", socket)
		f("a stream, from the window", stream)
		r.TurnWindow()
		f("a socket, from the past", socket)
		f("a stream, from the past", stream)
	})
}

// publishBacklog publishes about 100 KB in one request, and returns the events' IDs.
func publishBacklog(r *aeptest.Rig) (ids []string) {
	var events []string
	for seq := range uint64(80) {
		e := relaytest.Padded("a", seq, "info", 1100)
		e.ID = fmt.Sprint("a", seq)
		events = append(events, e.JSON())
		ids = append(ids, e.ID)
	}
	r.StartPost("blue", relaytest.NDJSON(events...)).WantSoon(" 202 ")
	return ids
}

// wantCursorsWithin checks that c gets so many copies of each event, with a cursor about every
// 16 KiB, and that each cursor resumes with the first event of which a copy is still to come.
func wantCursorsWithin(t *testing.T, what string, c *aeptest.CursorClient, ids []string, copies int) {
	t.Helper()
	c.Rig.Settle()
	var events, cursors, uncoveredBytes int
	for _, it := range c.Items() {
		switch {
		case it.IsEvent():
			events++
			uncoveredBytes += len(it.Text)
		case it.Type == "cursor" && uncoveredBytes > 0:
			if uncoveredBytes > 20<<10 {
				t.Errorf("%s: %d bytes without a cursor", what, uncoveredBytes)
			}
			cursors++
			uncoveredBytes = 0
			rest := strings.Join(ids[events/copies:], " ")
			c.Rig.CursorStream("blue", "live=0&cursor="+it.Cursor).Want(what+", resumed", rest)
		}
	}
	if events != copies*len(ids) || uncoveredBytes > 0 || cursors > events/8 {
		t.Errorf("%s: %d events and %d cursors, with %d bytes after the last", what, events, cursors, uncoveredBytes)
	}
}
