package access

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// client is a WebSocket or a stream. Its messages are compared as descriptions.
type client struct {
	w      *world
	name   string
	grant  *grant
	conn   *relaytest.Conn
	socket *relaytest.WS
	stream *relaytest.Stream

	role, agent string
	senders     bool
	claims      map[string]bool
	subs        map[string]view // the live ones
	expected    []string        // must arrive, in any order
	optional    []string        // may arrive
	positions   []string        // of the events received
	watch       *watch          // nil unless it watches the sessions
}

func (w *world) newClient(g *grant) *client {
	w.serial++
	return &client{w: w, name: fmt.Sprint(g.name, "-", w.serial), grant: g, claims: map[string]bool{}, subs: map[string]view{}}
}

func (c *client) send(text string) {
	c.w.note("%s sends %s", c.name, text)
	c.w.check(c.socket.SendText(text))
}

// sync waits until the relay has handled all that the socket has sent.
func (c *client) sync() {
	c.w.check(c.socket.SendText(`{"type":"ping"}`))
	c.expect("pong")
}

func (c *client) expect(messages ...string) {
	c.expected = append(c.expected, messages...)
	c.collect()
}

// collect reads until every expected message has arrived.
func (c *client) collect() {
	for len(c.expected) > 0 {
		got, err := c.next()
		if err != nil {
			c.w.fail("%s still lacks %q: %v", c.name, c.expected, err)
		}
		if i := slices.Index(c.expected, got); i >= 0 {
			c.expected = slices.Delete(c.expected, i, i+1)
		} else if !c.tolerates(got) {
			c.w.fail("%s received %q while waiting for %q", c.name, got, c.expected)
		}
	}
}

func (c *client) tolerates(message string) bool {
	if message == "ping" || slices.Contains(c.optional, message) {
		return true
	}
	// Later steps may trim a session while a live reader's replay ends (R423).
	words := strings.Fields(message)
	return words[0] == "replay-exhausted" && (c.grant.allFleets || len(c.subs) > 0 && c.w.knows(c.grant, words[1]))
}

func (c *client) next() (string, error) {
	if c.socket != nil {
		m, err := c.socket.Next(*patience)
		if err != nil || m.Opcode != relaytest.OpText {
			return "ping", err
		}
		return c.describe(m.Data), nil
	}
	switch b, err := c.stream.Next(*patience); {
	case err != nil:
		return "", err
	case b.IsEvent():
		return c.describe([]byte(b.Data)), nil
	case b.Retry != "":
		return "open", nil
	case b.IsFromWarning(), len(b.Comments) == 0: // the latter is only a cursor
		return "ping", nil
	default:
		return b.Comments[0], nil
	}
}

type position struct {
	Session string `json:"session"`
	Seq     int    `json:"seq"`
}

// message is an event or a frame.
type message struct {
	position
	Type, Capture, Code, Reason string
	Owner                       string `json:"sluiceowner"`
	Holder                      string `json:"sluiceholder"`
	ID                          json.RawMessage
	Grant                       string
	Serial                      int
	Data                        json.RawMessage
	Earliest                    position
	Delivered                   []position
	Entries                     []struct{ Session, Instance string }
}

// String describes an event.
func (m message) String() string {
	return describeEvent(m.Serial, m.Owner, describeHolder(m.Holder), m.Capture, strings.Contains(string(m.Data), secret))
}

func (c *client) describe(text []byte) string {
	var m message
	c.w.check(json.Unmarshal(text, &m))
	switch {
	case strings.HasPrefix(m.Type, "row") || strings.HasPrefix(m.Type, "snapshot"):
		c.takeRow(text)
		return "ping"
	case m.Serial > 0:
		c.positions = append(c.positions, fmt.Sprint(m.position))
		return m.String()
	case m.Type == "sender":
		return fmt.Sprint("sender ", strings.Trim(string(m.ID), `"`), " ", m.Grant)
	case m.Type == "error":
		return m.Code
	case m.Type == "replay-exhausted":
		return describeGap(m.Session, m.Earliest.Seq)
	case m.Type == "closing":
		unseen := where(m.Delivered, func(p position) bool { return !slices.Contains(c.positions, fmt.Sprint(p)) })
		c.w.equal("the list of undelivered closing positions of "+c.name, unseen, []position{})
		return m.Reason
	case m.Entries != nil:
		var claims []string
		for _, e := range m.Entries {
			claims = append(claims, e.Instance+":"+e.Session)
		}
		return fmt.Sprint("roster ", sorted(claims))
	}
	return m.Type
}

func sorted(list []string) []string { return slices.Sorted(slices.Values(list)) }
