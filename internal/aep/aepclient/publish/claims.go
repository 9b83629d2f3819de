package publish

import (
	"iter"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/client/transport"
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
)

// claims keeps the last confirmed event of each session. A claim ends with its
// connection (R146), and any event of the session renews it, even a duplicate
// (R145), so a new connection sends these events first. An unconfirmed event
// would overtake those before it. At the bounds, the least recently used session
// is evicted. The hello claims it by name instead, unless it has ended: a relay that has
// dropped its buffer might take a resent event for a new one.
type claims struct {
	last  transport.Sessions[[]byte]
	bytes int

	evicted claimNames
	scanner aep.Scanner
}

// add keeps text, borrowed, as the last event of a session.
func (c *claims) add(session string, text []byte) {
	if len(text) > maxClaimText {
		return
	}
	held := c.last.Get(session)
	if held == nil {
		c.evicted.remove(session)
	}
	c.bytes += len(text) - len(held)
	c.last.Touch(session, append(held[:0], text...))
	for c.bytes > maxClaimBytes || c.last.Len() > maxClaims {
		gone, text := c.last.Oldest()
		c.remove(gone)
		if !c.endsSession(text) {
			c.evicted.add(gone)
		}
	}
}

func (c *claims) remove(session string) {
	c.evicted.remove(session)
	c.bytes -= len(c.last.Get(session))
	c.last.Remove(session)
}

func (c *claims) endsSession(text []byte) bool {
	if c.scanner.Scan(text) != nil {
		return false
	}
	typ, _ := c.scanner.Type()
	return string(typ) == "session.ended"
}

// latest returns the n most recently used sessions, oldest first.
func (c *claims) latest(n int) []string {
	sessions := oldestFirst(c.last.Latest())
	return sessions[max(len(sessions)-n, 0):]
}

// batch returns the events as a batch, the oldest first.
func (c *claims) batch() *batch {
	b := new(batch)
	for _, session := range oldestFirst(c.last.Latest()) {
		text := c.last.Get(session)
		b.lines = append(b.lines, line{start: len(b.body), end: len(b.body) + len(text)})
		b.body = append(append(b.body, text...), '\n')
	}
	return b
}

// claimNames keeps as many of the latest names as fit into a hello.
type claimNames struct {
	names transport.Sessions[struct{}]
	bytes int
}

// add takes a name that n does not have.
func (n *claimNames) add(session string) {
	n.names.Touch(session, struct{}{})
	n.bytes += transport.BytesInHello(session)
	for n.bytes > transport.MaxClaimBytes {
		oldest, _ := n.names.Oldest()
		n.remove(oldest)
	}
}

func (n *claimNames) remove(session string) {
	if n.names.Has(session) {
		n.names.Remove(session)
		n.bytes -= transport.BytesInHello(session)
	}
}

func (n *claimNames) all() []string { return oldestFirst(n.names.Latest()) }

func oldestFirst(latest iter.Seq[string]) []string {
	sessions := slices.Collect(latest)
	slices.Reverse(sessions)
	return sessions
}
