package fleetload

import (
	"fmt"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/report"
	"github.com/sluice-relay/sluice/bench/scenario"
)

// delay is how long the fleet's routine events may wait, where they do.
const delay = 250 * time.Millisecond

// server is one contestant. Immutable.
type server struct {
	name, title string
	program     string // for scenario.Launch
	env         []string
	delayed     bool
	color       string  // in the plot, on a light or a dark ground
	firstRate   float64 // where the search begins
	dialect     dialect
}

// The servers that the goals compare.
const (
	sluiceDelay = "sluice-delay"
	bunDelay    = "bun-delay"
	bunDeflate  = "bun-deflate"
)

var bunDelayEnv = fmt.Sprint("BENCH_DELAY_MS=", delay.Milliseconds())

// servers are the contestants under the fleet's load, in the order of the report.
var servers = []server{
	{
		name: sluiceDelay, color: "#e5532d", title: "Sluice, delay=" + delay.String(), program: report.TargetSluice, firstRate: 4 * commonRate,
		delayed: true, dialect: sluice{delay: delay},
	},
	{name: "sluice", color: "#e5532d", title: "Sluice", program: report.TargetSluice, firstRate: commonRate, dialect: sluice{}},
	{
		name: bunDelay, color: "#2f81f7", title: "Bun, delay in JavaScript", program: "bun-fleet.js", firstRate: 4 * commonRate, dialect: bun{packed: true},
		delayed: true, env: []string{bunDelayEnv},
	},
	{
		name: bunDeflate, color: "#bf8700", title: "Bun, delay and compression", program: "bun-fleet.js", firstRate: 2 * commonRate, dialect: bun{packed: true},
		delayed: true, env: []string{bunDelayEnv, "BENCH_COMPRESS=1"},
	},
	{name: "bun", color: "#2f81f7", title: "Bun", program: "bun-fleet.js", firstRate: commonRate, dialect: bun{}},
	{name: "nats", color: "#1a9e77", title: "NATS", program: "nats", firstRate: commonRate / 8, dialect: nats{}},
	{name: "centrifugo", color: "#a371f7", title: "Centrifugo", program: "centrifugo", firstRate: commonRate / 8, dialect: centrifugo{}},
}

// serverNamed returns one of servers.
func serverNamed(name string) *server { return Plain.server(name) }

func (s *server) isRelay() bool { return s.program == report.TargetSluice }

// runsAs reports whether a server is measured in a form.
func (s *server) runsAs(f Form) bool {
	if f.isDeployed() {
		return s.delayed
	}
	return s.name != bunDeflate // no consumer offers compression
}

// dialect is a server's protocol above WebSocket.
type dialect interface {
	// greet fills in a member's handshake.
	greet(m *load.Member, r role, token string)
	// wrap appends the text of the message that publishes an agent's event.
	wrap(dst, event []byte, agent role, question bool) []byte
}

// messages returns a client's WebSocket messages.
func messages(texts ...string) (frames []byte) {
	for _, text := range texts {
		frames = scenario.AppendMessage(frames, text)
	}
	return frames
}

// topic returns what a consumer follows, for servers without filters.
func (r role) topic() string {
	return [...]string{"", name('s', r.agent), name('t', r.team), "questions", "all"}[r.part]
}

type sluice struct{ delay time.Duration }

func (s sluice) greet(m *load.Member, r role, token string) {
	m.Request = scenario.Upgrade("/socket", token)
	if r.part == publishes {
		m.After, m.Ready = messages(emitterHello), `"hello"`
		return
	}
	filter := [...]string{
		followsSession: `"session":"` + r.topic() + `"`, followsTeam: `"team":"` + r.topic() + `"`,
		followsQuestions: `"type":"attention.requested"`, followsEverything: "",
	}[r.part]
	subscribe := `{"type":"subscribe","id":"a","filter":{` + filter + `}`
	if s.delay > 0 {
		subscribe += fmt.Sprintf(`,"delay":%q`, s.delay)
	}
	m.After, m.Ready = messages(consumerHello, subscribe+"}"), `"subscribed"`
}

func (sluice) wrap(dst, event []byte, _ role, _ bool) []byte { return append(dst, event...) }

// bun is bun-fleet.js, which routes events by their content.
type bun struct {
	sluice
	packed bool
}

func (b bun) greet(m *load.Member, r role, token string) {
	topic := r.topic()
	switch {
	case token == "":
	case r.part == followsEverything: // of its fleet
		topic = name('t', r.team)
	case r.part == followsQuestions:
		topic += "." + name('t', r.team)
	}
	m.Request, m.Packed = scenario.Upgrade("/?topic="+topic, token), b.packed
}

// nats has the subjects TEAM.SESSION.q for questions and TEAM.SESSION.e for others.
type nats struct{}

func (nats) greet(m *load.Member, r role, _ string) {
	text, team := `CONNECT {"verbose":false,"pedantic":false}`+"\r\n", name('t', r.team)
	if r.part != publishes {
		text += "SUB " + [...]string{"", team + "." + r.topic() + ".*", team + ".>", "*.*.q", ">"}[r.part] + " 1\r\n"
	}
	m.Request, m.After, m.Ready, m.Packed = scenario.Upgrade("/", ""), messages(text+"PING\r\n"), "PONG", true
}

func (nats) wrap(dst, event []byte, agent role, question bool) []byte {
	kind := ".e "
	if question {
		kind = ".q "
	}
	dst = appendName(append(dst, "PUB "...), 't', agent.team)
	dst = appendName(append(dst, '.'), 's', agent.agent)
	dst = strconv.AppendInt(append(dst, kind...), int64(len(event)), 10)
	return append(append(append(dst, "\r\n"...), event...), "\r\n"...)
}

// centrifugo has no wildcards, so one message publishes an event to each of its
// channels.
type centrifugo struct{}

func (centrifugo) greet(m *load.Member, r role, _ string) {
	m.Request, m.Packed = scenario.Upgrade("/connection/websocket", ""), true
	m.After, m.Ready = messages(`{"id":1,"connect":{}}`), `"connect"`
	if r.part != publishes {
		m.After = append(m.After, messages(`{"id":2,"subscribe":{"channel":"`+r.topic()+`"}}`)...)
		m.Ready = `"id":2,"subscribe"`
	}
}

func (centrifugo) wrap(dst, event []byte, agent role, question bool) []byte {
	for _, agent.part = range []part{followsQuestions, followsSession, followsTeam, followsEverything} {
		if question || agent.part != followsQuestions {
			dst = append(append(dst, `{"id":3,"publish":{"channel":"`...), agent.topic()...)
			dst = append(append(append(dst, `","data":`...), event...), "}}\n"...)
		}
	}
	return dst[:len(dst)-1]
}
