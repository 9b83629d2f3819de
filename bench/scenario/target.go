package scenario

import (
	"fmt"
	"net/url"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/server"
)

const (
	// relaySession is the session of event 0, and of all when there is one.
	relaySession = "s00000"

	manySessions = "AEP_MAX_SESSIONS=20000"
)

// ask is the subscription of one class of consumers.
type ask struct {
	kind    load.Kind
	session string // "" for everything
	capture string // ceiling, "" for none
	after   string // SSE only: the event id that was seen last, "" for none
}

// target describes how to talk to a server. Immutable.
type target interface {
	// consumer fills in the class's subscription request.
	consumer(c *load.Class, a ask)
	// publisher returns how events are published by WebSocket.
	publisher(s *template, sessions bool) load.Publisher
}

// targetOf returns the protocol of the server with that name.
func targetOf(name string) target {
	if name == bunName || name == floor || name == floorCat {
		return rival{}
	}
	return sluiceTarget{}
}

// sluiceSpec returns the relay, with room for a session for each consumer. --env cannot override
// the pinned variables.
func sluiceSpec(pinned ...string) server.Spec {
	spec := server.Sluice(manySessions)
	spec.Pinned = pinned
	return spec
}

// sluiceTarget is the relay itself.
type sluiceTarget struct{}

func (sluiceTarget) consumer(c *load.Class, a ask) {
	filter := ""
	if a.session != "" {
		filter = fmt.Sprintf(`{"session":%q}`, a.session)
	}
	if a.kind == load.SSE {
		q := url.Values{}
		if filter != "" {
			q.Set("filter", filter)
		}
		if a.capture != "" {
			q.Set("capture", a.capture)
		}
		head := fmt.Sprintf("GET /stream?%s HTTP/1.1\r\nHost: 127.0.0.1\r\n", q.Encode())
		if a.after != "" {
			head += "Last-Event-ID: " + a.after + "\r\n"
		}
		c.Request = []byte(head + "\r\n")
		return
	}
	c.Request = load.Upgrade("/socket", "")
	frame := `{"type":"subscribe","id":"a"`
	if filter != "" {
		frame += `,"filter":` + filter
	}
	if a.capture != "" {
		frame += fmt.Sprintf(`,"capture":%q`, a.capture)
	}
	c.After = load.Messages(`{"type":"hello","versions":["0.1"],"role":"consumer"}`, frame+"}")
	c.Ready = `"subscribed"`
}

func (sluiceTarget) publisher(s *template, _ bool) load.Publisher {
	return load.Publisher{
		Request: load.Upgrade("/socket", ""),
		After:   load.Messages(`{"type":"hello","versions":["0.1"],"role":"emitter"}`),
		Ready:   `"hello"`,
		Encode:  s.appendMessage,
	}
}

// rival is a floor of bench/rivals. Bun speaks their protocol too.
type rival struct{}

func (rival) consumer(c *load.Class, a ask) {
	path := "/ws"
	if a.session != "" {
		path += "?topic=" + a.session
	}
	c.Request = load.Upgrade(path, "")
}

func (rival) publisher(s *template, sessions bool) load.Publisher {
	path := "/pub"
	if sessions {
		path += "?topics=1"
	}
	return load.Publisher{Request: load.Upgrade(path, ""), Encode: s.appendMessage}
}
