package scenario

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/report"
)

// peers are other projects' servers, configured by the files in
// bench/rivals/peers. A Scenario gives them only unfiltered WebSocket consumers.
// Immutable.
var peers = map[string]target{"bun": bun{script: "bun.js"}, "nats": nats{}, "centrifugo": centrifugo{}}

// environ returns the variables that the peers' files read.
func (at site) environ() []string {
	return []string{fmt.Sprint("BENCH_PORT=", at.port), "BENCH_CERT=" + at.cert, "BENCH_KEY=" + at.key}
}

// bun speaks the same protocol as the rivals.
type bun struct {
	rival
	script string
}

func (b bun) command(o *Options, at site) (args, env []string) {
	return []string{filepath.Join(o.Peers, "node_modules/.bin/bun"), filepath.Join(o.Peers, b.script)},
		append(at.environ(), "DO_NOT_TRACK=1")
}

// nats is NATS over WebSocket.
type nats struct {
	config string // "" for core NATS
}

const natsConnect = `CONNECT {"verbose":false,"pedantic":false}` + "\r\n"

func (n nats) command(o *Options, at site) (args, env []string) {
	conf := "nats.conf"
	if at.cert != "" {
		conf = "nats-tls.conf"
	}
	return []string{filepath.Join(o.Peers, "nats-server"), "--config", filepath.Join(o.Peers, cmp.Or(n.config, conf))}, at.environ()
}

func (nats) consumer(c *load.Class, _ ask) {
	c.Request, c.After = upgrade("/"), message(natsConnect+"SUB all 1\r\nPING\r\n")
	c.Ready, c.Packed = "PONG", true
}

func (nats) publisher(s *template, _ bool) load.Publisher {
	return load.Publisher{
		Request: upgrade("/"), After: message(natsConnect + "PING\r\n"), Ready: "PONG",
		Encode: func(dst []byte, event int) []byte {
			return append(dst, message(fmt.Sprintf("PUB all %d\r\n%s\r\n", len(s.text), s.appendText(nil, event)))...)
		},
	}
}

// centrifugo is the open-source server with its JSON client protocol.
type centrifugo struct {
	config string // "" for no history
}

const centrifugoPath = "/connection/websocket"

func (c centrifugo) command(o *Options, at site) (args, env []string) {
	config := cmp.Or(c.config, "centrifugo.json")
	return []string{filepath.Join(o.Peers, "centrifugo"), "--config", filepath.Join(o.Peers, config)},
		// Centrifugo starts even without its file, so these do not depend on it.
		[]string{
			fmt.Sprint("CENTRIFUGO_HTTP_SERVER_PORT=", at.port), "CENTRIFUGO_HTTP_SERVER_ADDRESS=127.0.0.1",
			"CENTRIFUGO_USAGE_STATS_DISABLED=true", fmt.Sprint("CENTRIFUGO_HTTP_SERVER_TLS_ENABLED=", at.cert != ""),
			"CENTRIFUGO_HTTP_SERVER_TLS_CERT_PEM=" + at.cert, "CENTRIFUGO_HTTP_SERVER_TLS_KEY_PEM=" + at.key,
		}
}

func (centrifugo) consumer(c *load.Class, a ask) {
	rival(report.TargetCentrifuge).consumer(c, a)
	c.Request, c.Packed = upgrade(centrifugoPath), true
}

func (centrifugo) publisher(s *template, _ bool) load.Publisher {
	return load.Publisher{
		Request: upgrade(centrifugoPath), After: message(`{"id":1,"connect":{}}`), Ready: `"connect"`,
		Encode: func(dst []byte, event int) []byte {
			const publish = `{"id":%d,"publish":{"channel":"all","data":%s}}`
			return append(dst, message(fmt.Sprintf(publish, event+2, s.appendText(nil, event)))...)
		},
	}
}

// redis holds Centrifugo's history.
type redis struct {
	centrifugo
	dir string
}

func (r redis) command(_ *Options, at site) (args, env []string) {
	return []string{"redis-server", "--bind", "127.0.0.1", "--port", fmt.Sprint(at.port), "--dir", r.dir, "--save", ""}, nil
}
