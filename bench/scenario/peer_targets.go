package scenario

import (
	"fmt"

	"github.com/sluice-relay/sluice/bench/load"
)

// The names of the peers, which the files in bench/rivals/peers configure. A Scenario gives them
// only unfiltered WebSocket consumers.
const (
	bunName        = "bun"
	natsName       = "nats"
	centrifugoName = "centrifugo"
)

// nats is NATS over WebSocket.
type nats struct{}

const natsConnect = `CONNECT {"verbose":false,"pedantic":false}` + "\r\n"

func (nats) consumer(c *load.Class, _ ask) {
	c.Request, c.After = load.Upgrade("/", ""), load.Messages(natsConnect+"SUB all 1\r\nPING\r\n")
	c.Ready, c.Packed = "PONG", true
}

func (nats) publisher(s *template, _ bool) load.Publisher {
	return load.Publisher{
		Request: load.Upgrade("/", ""), After: load.Messages(natsConnect + "PING\r\n"), Ready: "PONG",
		Encode: func(dst []byte, event int) []byte {
			return load.AppendMessage(dst, fmt.Sprintf("PUB all %d\r\n%s\r\n", len(s.text), s.appendText(nil, event)))
		},
	}
}

// centrifugo is the open-source server with its JSON client protocol.
type centrifugo struct{}

const centrifugoPath = "/connection/websocket"

func (centrifugo) consumer(c *load.Class, a ask) {
	rival(centrifuge).consumer(c, a)
	c.Request, c.Packed = load.Upgrade(centrifugoPath, ""), true
}

func (centrifugo) publisher(s *template, _ bool) load.Publisher {
	return load.Publisher{
		Request: load.Upgrade(centrifugoPath, ""), After: load.Messages(`{"id":1,"connect":{}}`), Ready: `"connect"`,
		Encode: func(dst []byte, event int) []byte {
			const publish = `{"id":%d,"publish":{"channel":"all","data":%s}}`
			return load.AppendMessage(dst, fmt.Sprintf(publish, event+2, s.appendText(nil, event)))
		},
	}
}
