package scenario

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/report"
)

// relaySession is the session of event 0, and of all when there is one.
const relaySession = "s00000"

// ask is the subscription of one class of consumers.
type ask struct {
	kind    load.Kind
	session string // "" for everything
	capture string // ceiling, "" for none
	after   string // SSE only: the event id that was seen last, "" for none
	cursor  string // the relay only, "" for none
}

// target describes how to start and talk to a server. Immutable.
type target interface {
	// command returns the arguments and further environment of a server, or no
	// arguments if it lacks the TLS that the site asks for.
	command(o *Options, at site) (args, env []string)
	// consumer fills in the class's subscription request.
	consumer(c *load.Class, a ask)
	// publisher returns how events are published by WebSocket.
	publisher(s *template, sessions bool) load.Publisher
}

func targetOf(name string) target {
	if name == report.TargetSluice {
		return sluiceTarget{}
	}
	if name == behindNginx {
		return proxiedTarget{}
	}
	if p := peers[name]; p != nil {
		return p
	}
	return rival(name)
}

// isRival reports whether bench/rivals serves the target.
func isRival(name string) bool {
	return slices.Contains(joined, name) || strings.HasPrefix(name, floor)
}

const handshake = "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
	"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"

func upgrade(path string) []byte { return fmt.Appendf(nil, handshake, path) }

// sluiceTarget is the relay itself.
type sluiceTarget struct{}

func (sluiceTarget) command(o *Options, at site) (args, env []string) {
	env = []string{"AEP_HOST=127.0.0.1", fmt.Sprint("SLUICE_ADMIN=127.0.0.1:", at.admin), "AEP_MAX_SESSIONS=20000", "SLUICE_LOG_LEVEL=warn"}
	if at.cert == "" {
		env = append(env, fmt.Sprint("AEP_PORT=", at.port))
	} else {
		env = append(env, "AEP_PORT=0", fmt.Sprint("SLUICE_TLS_PORT=", at.port), "SLUICE_TLS_CERT="+at.cert, "SLUICE_TLS_KEY="+at.key)
	}
	return []string{o.Relay, "serve"}, env
}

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
		if a.cursor != "" {
			q.Set("cursor", a.cursor)
		}
		head := fmt.Sprintf("GET /stream?%s HTTP/1.1\r\nHost: 127.0.0.1\r\n", q.Encode())
		if a.after != "" {
			head += "Last-Event-ID: " + a.after + "\r\n"
		}
		c.Request = []byte(head + "\r\n")
		return
	}
	c.Request = upgrade("/socket")
	frame := `{"type":"subscribe","id":"a"`
	if filter != "" {
		frame += `,"filter":` + filter
	}
	if a.capture != "" {
		frame += fmt.Sprintf(`,"capture":%q`, a.capture)
	}
	if a.cursor != "" {
		frame += fmt.Sprintf(`,"cursor":%q`, a.cursor)
	}
	c.After = append(message(`{"type":"hello","versions":["0.1"],"role":"consumer"}`), message(frame+"}")...)
	c.Ready = `"subscribed"`
}

func (sluiceTarget) publisher(s *template, _ bool) load.Publisher {
	return load.Publisher{
		Request: upgrade("/socket"),
		After:   message(`{"type":"hello","versions":["0.1"],"role":"emitter"}`),
		Ready:   `"hello"`,
		Encode:  s.appendMessage,
	}
}

// rival is one server of bench/rivals, by its name.
type rival string

func (r rival) command(o *Options, at site) (args, env []string) {
	if at.cert != "" {
		return nil, nil
	}
	return []string{o.Rivals, string(r), "-addr", fmt.Sprint("127.0.0.1:", at.port)}, nil
}

func (r rival) consumer(c *load.Class, a ask) {
	path := "/ws"
	if r == report.TargetCentrifuge || r == report.TargetCentrifugeJoined {
		channel := "all"
		if a.session != "" {
			channel = "s:" + a.session
		}
		c.Request = upgrade(path)
		c.After = append(message(`{"id":1,"connect":{}}`),
			message(fmt.Sprintf(`{"id":2,"subscribe":{"channel":%q}}`, channel))...)
		c.Ready = `"id":2,"subscribe"`
		return
	}
	if a.session != "" {
		path += "?topic=" + a.session
	}
	c.Request = upgrade(path)
}

func (r rival) publisher(s *template, sessions bool) load.Publisher {
	path := "/pub"
	if sessions {
		path += "?topics=1"
	}
	return load.Publisher{Request: upgrade(path), Encode: s.appendMessage}
}
