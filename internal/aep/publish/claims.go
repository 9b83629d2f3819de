package publish

import (
	"container/list"
	"encoding/json"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// maxClaims bounds the sessions whose last event is kept: the contract's
	// default of AEP_MAX_SESSIONS.
	maxClaims = 500
	// maxClaimText is the longest event that is kept: any relay takes one of
	// that length (R332).
	maxClaimText = 64 << 10
	// maxClaimBytes bounds these events together.
	maxClaimBytes = 8 << 20
	// maxNamesBytes bounds the names of evicted sessions, so that any relay takes the hello.
	maxNamesBytes = 48 << 10
)

// claims keeps the last confirmed event of each session. A claim ends with its
// connection (R146), and any event of the session renews it, even a duplicate
// (R145), so a new connection sends these events first. An unconfirmed event
// would overtake those before it. At the bounds, the least recently used session
// is evicted. The hello claims it by name instead, unless it has ended: a relay that has
// dropped its buffer might take a resent event for a new one.
type claims struct {
	order *list.List // of *claim, the oldest first
	of    map[string]*list.Element
	bytes int

	evicted claimNames
	scanner aep.Scanner
}

type claim struct {
	session string
	text    []byte
}

func newClaims() *claims {
	return &claims{order: list.New(), of: map[string]*list.Element{}, evicted: newClaimNames()}
}

// add keeps text, borrowed, as the last event of a session.
func (c *claims) add(session string, text []byte) {
	if len(text) > maxClaimText {
		return
	}
	e, known := c.of[session]
	if !known {
		c.evicted.remove(session)
		e = c.order.PushBack(&claim{session: session})
		c.of[session] = e
	}
	held := e.Value.(*claim)
	c.bytes += len(text) - len(held.text)
	held.text = append(held.text[:0], text...)
	c.order.MoveToBack(e)
	for c.bytes > maxClaimBytes || c.order.Len() > maxClaims {
		gone := c.order.Front().Value.(*claim)
		c.remove(gone.session)
		if !c.endsSession(gone.text) {
			c.evicted.add(gone.session)
		}
	}
}

func (c *claims) remove(session string) {
	c.evicted.remove(session)
	if e, known := c.of[session]; known {
		c.bytes -= len(e.Value.(*claim).text)
		delete(c.of, session)
		c.order.Remove(e)
	}
}

func (c *claims) endsSession(text []byte) bool {
	if c.scanner.Scan(text) != nil {
		return false
	}
	typ, _ := c.scanner.Type()
	return string(typ) == "session.ended"
}

// latest returns the n most recently used sessions, oldest first.
func (c *claims) latest(n int) (sessions []string) {
	for e := c.order.Front(); e != nil; e = e.Next() {
		sessions = append(sessions, e.Value.(*claim).session)
	}
	return sessions[max(len(sessions)-n, 0):]
}

// batch returns the events as a batch, the oldest first.
func (c *claims) batch() *batch {
	b := new(batch)
	for e := c.order.Front(); e != nil; e = e.Next() {
		text := e.Value.(*claim).text
		b.lines = append(b.lines, line{start: len(b.body), end: len(b.body) + len(text)})
		b.body = append(append(b.body, text...), '\n')
	}
	return b
}

// claimNames keeps as many of the latest names as fit into a hello.
type claimNames struct {
	order list.List // of string, the oldest first
	of    map[string]*list.Element
	bytes int
}

func newClaimNames() claimNames { return claimNames{of: map[string]*list.Element{}} }

// add takes a name that n does not have.
func (n *claimNames) add(session string) {
	n.of[session] = n.order.PushBack(session)
	n.bytes += bytesInHello(session)
	for n.bytes > maxNamesBytes {
		n.remove(n.order.Front().Value.(string))
	}
}

func (n *claimNames) remove(session string) {
	if e, known := n.of[session]; known {
		n.order.Remove(e)
		delete(n.of, session)
		n.bytes -= bytesInHello(session)
	}
}

func (n *claimNames) all() (sessions []string) {
	for e := n.order.Front(); e != nil; e = e.Next() {
		sessions = append(sessions, e.Value.(string))
	}
	return sessions
}

func bytesInHello(session string) int {
	quoted, _ := json.Marshal(session) // a string cannot fail
	return len(quoted) + len(",")
}
