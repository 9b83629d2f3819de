package nodeload

import (
	"bytes"
	"fmt"

	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	teams = 20
	// sessionFollowers is how many consumers follow the same session.
	sessionFollowers = 3
	// guestShare gives one consumer in ten the grant that a reload revokes.
	guestShare = 10
)

// interest is what a consumer follows.
type interest int

const (
	oneSession interest = iota
	oneTeam
	allQuestions
	everything
)

// interestOf mixes the consumers in the fleet's proportions: 60 %, 38 %, 1.5 % and
// 0.5 %. nth counts those with the same interest.
func interestOf(i int) (what interest, nth int) {
	const mix = 200
	at := i % mix
	for what, share := range [...]int{120, 76, 3} {
		if at < share {
			return interest(what), i/mix*share + at
		}
		at -= share
	}
	return everything, i / mix
}

// message is a set of things that a consumer has to send.
type message uint8

const (
	upgrade message = 1 << iota
	greeting
	pong
	closing
)

var (
	handshakes = [...][]byte{handshake(staffGrant), handshake(guestGrant)}
	helloFrame = masked(nil, wsframe.OpText, []byte(`{"type":"hello","versions":["0.1"],"role":"consumer"}`))
	pongFrame  = masked(nil, wsframe.OpPong, nil)
	closeFrame = masked(nil, wsframe.OpClose, []byte{1000 >> 8, 1000 & 0xff})
)

func handshake(token string) []byte {
	return []byte(relaytest.HandshakeRequest("relay", "/socket", relaytest.WSOptions{Token: token}))
}

func masked(dst []byte, op wsframe.Op, payload []byte) []byte {
	return wsframe.AppendMasked(dst, op, true, [4]byte{1, 2, 3, 4}, payload)
}

// consumer is a WebSocket client, and the relay's transport to it. It allocates
// nothing once it is prepared.
type consumer struct {
	*simloop.Socket
	events    socketEvents
	audience  *audience
	subscribe []byte // a frame
	guest     bool
	upgraded  bool
	unsent    message
	next      *consumer // in the reactor's queue
}

// audience is a node's consumers, and the counts of what they have received.
type audience struct {
	node      *node
	consumers []consumer

	subscribed, events, pings, closes int
}

// prepare gives each consumer a new socket. With a cursor they resume: those of a
// session from its first event, the others from the cursor.
func (a *audience) prepare(cursor string) {
	for i := range a.consumers {
		filter, resume := "{}", `,"cursor":"`+cursor+`"`
		switch what, nth := interestOf(i); what {
		case oneSession:
			name := sessionName(nth / sessionFollowers)
			filter, resume = `{"session":"`+name+`"}`, `,"from":[{"session":"`+name+`","epoch":0,"seq":1}]`
		case oneTeam:
			filter = `{"agent":"` + teamName(nth) + `"}`
		case allQuestions:
			filter = `{"type":"` + question + `"}`
		}
		if cursor == "" {
			resume = ""
		}
		c := &a.consumers[i]
		*c = consumer{audience: a, guest: i%guestShare == 0}
		c.subscribe = masked(nil, wsframe.OpText, []byte(`{"type":"subscribe","id":"q","delay":"`+delay.String()+`","filter":`+filter+resume+`}`))
		c.Socket = a.node.newSocket(&c.events)
		c.Forget = true
	}
}

func sessionName(i int) string { return fmt.Sprintf("session-%07d", i) }
func teamName(i int) string    { return fmt.Sprintf("team-%02d", i%teams) }

// owe has the reactor's next polls send m.
func (c *consumer) owe(m message) {
	if c.unsent == 0 {
		c.audience.node.enqueue(c)
	}
	c.unsent |= m
}

// send passes the consumer's unsent bytes to the relay.
func (c *consumer) send() {
	unsent := c.unsent
	c.unsent = 0
	if unsent&upgrade != 0 {
		c.events.Handler = c.audience.node.worker.Accept(c)
		if c.guest {
			c.input(handshakes[1])
		} else {
			c.input(handshakes[0])
		}
	}
	if unsent&greeting != 0 {
		c.input(helloFrame)
		c.input(c.subscribe)
	}
	if unsent&pong != 0 {
		c.input(pongFrame)
	}
	if unsent&closing != 0 {
		c.input(closeFrame)
	}
}

// input lends the relay a copy of p, because it unmasks frames in place.
func (c *consumer) input(p []byte) {
	if buf := &c.audience.node.input; !c.Gone() {
		*buf = append((*buf)[:0], p...)
		c.events.OnData(*buf)
	}
}

// Write implements loop.Transport. The socket takes all of p or nothing, so p has
// whole frames.
func (c *consumer) Write(p []byte) (int, error) {
	n, err := c.Socket.Write(p)
	if n > 0 && !c.upgraded {
		c.upgraded = true
		c.owe(greeting)
		return n, err
	}
	for frames := p[:n]; len(frames) > 0; {
		op, payload, rest := wsframe.Cut(frames)
		switch a := c.audience; {
		case op == wsframe.OpPing:
			a.pings++
			c.owe(pong)
		case op == wsframe.OpClose:
			a.closes++
			c.owe(closing)
		case bytes.HasPrefix(payload, []byte(`{"aep"`)):
			a.events++
		case bytes.HasPrefix(payload, []byte(`{"type":"subscribed"`)):
			a.subscribed++
		}
		frames = rest
	}
	return n, err
}
