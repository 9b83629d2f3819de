package crowd

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// transport is how a reader connects.
type transport string

const (
	overSSE    transport = "stream"
	overSocket transport = "socket"
	// overSharedSocket has a second subscription, which selects nothing.
	overSharedSocket transport = "shared socket"
)

var transports = []transport{overSSE, overSocket, overSharedSocket}

// dial opens a connection, and returns what to send on it to subscribe.
func (tr transport) dial(n *node, token, filter, level, cursor string) (*aeptest.CursorClient, []byte) {
	if tr == overSSE {
		query := url.Values{"access_token": {token}, "filter": {filter}, "capture": {level}, "cursor": {cursor}}
		return &aeptest.CursorClient{Wire: n.Dial()}, []byte("GET /stream?" + query.Encode() + " HTTP/1.0\r\nHost: x\r\n\r\n")
	}
	w := n.Dial()
	w.Send(relaytest.HandshakeRequest("x", "/socket?access_token="+token, relaytest.WSOptions{}))
	if !strings.HasPrefix(w.Text(), "HTTP/1.1 101 ") { // the node may be reading its history back
		w.Reset()
	}
	w.Say(aeptest.HelloText)
	if tr == overSharedSocket {
		w.Say(`{"type":"subscribe","id":"other","filter":{"session":"nobody"}}`)
	}
	subscribe := fmt.Sprintf(`{"type":"subscribe","id":"q","filter":%s,"capture":%q,"cursor":%q}`, filter, level, cursor)
	return &aeptest.CursorClient{Wire: w, IsSocket: true}, []byte(aeptest.ClientFrame(relaytest.OpText, subscribe))
}

// place is how far a reader has got.
type place struct {
	cursor string // the last one that it has received
	next   int    // the first record that it has not passed
	gapped bool   // a gap has followed its last event
}

// atStart is before the oldest event. What has been trimmed by then needs no gap.
var atStart = place{cursor: "start", gapped: true}

// reader checks all that one client gets, over all its connections.
type reader struct {
	transport
	grant  grant
	filter filter
	level  string

	conn   *aeptest.CursorClient // nil while it is away
	opened int                   // the step in which it connected
	place
	saved []place // at some of its cursors, and last at the latest
}

func newReader(rnd *rand.Rand, cursor string) *reader {
	return &reader{
		transport: pick(rnd, transports), grant: pick(rnd, grants), filter: someFilter(rnd),
		level: levels[min(rnd.IntN(6), 3)], saved: []place{{cursor: cursor}},
	}
}

func (r *reader) String() string {
	return fmt.Sprintf("%s of %s with %s at level %s, open since step %d, at %+v", r.transport, r.grant.token, r.filter.text, r.level, r.opened, r.place)
}

// connect resumes from the latest saved place, and returns the request to send.
func (r *reader) connect(n *node, step int) (request []byte) {
	r.place = r.saved[len(r.saved)-1]
	r.saved = append(r.saved, r.place)
	r.opened = step
	r.conn, request = r.dial(n, r.grant.token, r.filter.text, r.level, r.cursor)
	return request
}

func (r *reader) leave() {
	if r.conn != nil {
		r.conn.Reset()
		r.conn = nil
	}
}

// read checks what has arrived, and counts it by kind. The reader leaves if the relay has
// ended its connection.
func (r *reader) read(log []record, counts map[string]int) (err error) {
	ended := r.conn.Gone() || r.conn.Finished || bytes.HasPrefix(r.conn.Received(), []byte("HTTP/1.1 503"))
	if bytes.HasPrefix(r.conn.Received(), []byte("HTTP/1.1 4")) {
		return fmt.Errorf("refused: %s", r.conn.Received())
	}
	for _, it := range r.conn.Items() {
		switch {
		case it.IsEvent():
			counts["events"]++
			err = r.event(log, it)
		case it.Type == "gap":
			counts[it.Reason]++
			err = r.gap(log)
		case it.Type == "error":
			err = errors.New("refused")
		case it.Type == "closing":
			ended = true
		}
		if err != nil {
			return fmt.Errorf("%w; got %.400s", err, it.Text)
		}
		if it.Cursor != "" {
			r.cursor = it.Cursor
			r.saved[len(r.saved)-1] = r.place
		}
	}
	if ended {
		r.leave()
	}
	return nil
}

func (r *reader) event(log []record, it aeptest.Item) error {
	i, err := strconv.Atoi(it.ID)
	if err != nil || i < r.next || i >= len(log) {
		return errors.New("repeated, out of order or never sent")
	}
	switch rec := &log[i]; {
	case !r.selects(rec):
		return fmt.Errorf("not selected, of the fleet %s", rec.fleet)
	case !rec.isShownAs(it.Text, lowerLevel(r.level, r.grant.level)):
		return errors.New("wrong text")
	case rec.goneAt != 0 && rec.goneAt < r.opened:
		return fmt.Errorf("batch %d is still readable after step %d (deleted: %t, lost: %t)", rec.batch, rec.goneAt, rec.deleted, rec.lost)
	}
	if err := r.missing(log[:i]); err != nil {
		return err
	}
	r.next = i + 1
	r.gapped = false
	return nil
}

func (r *reader) gap(log []record) error {
	r.gapped = true
	concerns := func(rec record) bool { return rec.lost && (rec.anyFleet || r.grant.reads(rec.fleet)) }
	if !slices.ContainsFunc(log[max(r.next-1, 0):], concerns) {
		return errors.New("a gap, but its fleets have lost nothing")
	}
	return nil
}

// missing names the first record that the reader has yet to receive.
func (r *reader) missing(log []record) error {
	for i := r.next; i < len(log); i++ {
		rec := &log[i]
		excused := rec.deleted || (rec.lost && r.gapped)
		if !excused && r.selects(rec) {
			return fmt.Errorf("event %d of batch %d is missing (lost: %t)", i, rec.batch, rec.lost)
		}
	}
	return nil
}

func (r *reader) selects(rec *record) bool {
	return rec.fleet != "" && r.grant.reads(rec.fleet) && r.grant.matches(rec) && r.filter.matches(rec)
}
