package fleetload

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/server"
)

// delay is how long the teams' routine events may wait, where they do.
const delay = 250 * time.Millisecond

// relayHistory is what a deployed relay keeps.
const relayHistory = "on disk, synced"

// contestant is one server. Immutable.
type contestant struct {
	name      string
	program   server.Program
	env       []string
	delayed   bool
	firstRate float64 // where the search begins
	dialect   dialect

	// These are for the deployed forms.
	history     string // what it keeps, in a few words
	onRequest   bool   // it runs only if Fleet.Only selects it
	isVariant   bool   // of the relay; no overload follows its search
	signsTokens bool   // each consumer has a signed token of her own
}

// The servers that the report compares.
const (
	sluiceDelay    = "sluice-delay"
	bunDelay       = "bun-delay"
	bunDeflate     = "bun-deflate"
	natsName       = "nats"
	centrifugoName = "centrifugo"
)

// The colours of the servers that only this benchmark has.
const (
	sluiceNoDelayColor = "#8c564b"
	sluiceSSEColor     = "#db61a2"
	sluiceGzipColor    = "#a8327a"
	bunDeflateColor    = "#bf8700"
)

// The contestants in the forms Plain and TLS.
var plainServers, tlsServers = memoryServers("nats.conf"), memoryServers("nats-tls.conf")

func memoryServers(natsConfig string) []contestant {
	return []contestant{
		delayedRelay(delay, 4*commonRate),
		{name: sluiceNoDelay, program: server.Relay(""), firstRate: commonRate, dialect: sluice{}},
		delayedBun(delay, 4*commonRate),
		{name: "bun", program: server.Bun("bun-fleet.js"), firstRate: commonRate, dialect: bun{}},
		{name: natsName, program: server.NATS(natsConfig), firstRate: commonRate / 8, dialect: nats{}},
		{name: centrifugoName, program: server.Centrifugo("centrifugo.json"), firstRate: commonRate / 8, dialect: centrifugo{}},
	}
}

// deployedServers are the same for the form Deployed.
var deployedServers = []contestant{
	delayedRelay(delay, 4*commonRate),
	followedRelay(),
	gzipRelay(),
	undelayedRelay(2 * commonRate),
	deployedNATS(jetStream{acked: true}, quietRate),
	deployedCentrifugo(centrifugoHistory{teams: true}, quietRate),
	delayedBun(delay, 4*commonRate),
	compressingBun(),
}

func delayedRelay(delay time.Duration, firstRate float64) contestant {
	return contestant{
		name: sluiceDelay, history: relayHistory,
		program: server.Relay(""), firstRate: firstRate, delayed: true, dialect: sluice{delay: delay},
	}
}

func delayedBun(delay time.Duration, firstRate float64, env ...string) contestant {
	return contestant{
		name: bunDelay, history: "none",
		program: server.Bun("bun-fleet.js"), firstRate: firstRate, delayed: true, dialect: bun{packed: true},
		env: append(env, fmt.Sprint("BENCH_DELAY_MS=", delay.Milliseconds())),
	}
}

// compressingBun sends fewer bytes than the other Bun, for more CPU.
func compressingBun() contestant {
	s := delayedBun(delay, 2*commonRate, "BENCH_COMPRESS=1")
	s.name = bunDeflate
	s.onRequest = true
	return s
}

func deployedNATS(d jetStream, firstRate float64) contestant {
	return contestant{
		name: natsName, history: "on disk, not synced",
		program: server.NATS("nats-deployed.conf"), firstRate: firstRate, dialect: d,
	}
}

func deployedCentrifugo(d centrifugoHistory, firstRate float64) contestant {
	return contestant{
		name: centrifugoName, history: "in memory",
		program: server.Centrifugo("centrifugo-deployed.json"), firstRate: firstRate, dialect: d,
	}
}

func (s *contestant) isRelay() bool { return s.program.IsOurs() }

// dialect is a server's protocol for agents and consumers.
type dialect interface {
	// greet fills in a member's handshake.
	greet(m *load.Member, r role, token string)
	// wrap appends the text of the message that publishes an agent's event.
	wrap(dst, event []byte, agent role, question bool) []byte
}

// keeper is the dialect of a peer with a history.
type keeper interface {
	dialect
	// frame appends what wrap made, as a WebSocket message.
	frame(dst, message []byte) []byte
	// ack returns what the answer to an event contains once. The answer stands for
	// the relay's pong, so the peer's agents send no pings.
	ack() string
	// prepare sets up a new server's history.
	prepare(ctx context.Context, at asker, shape Shape) error
	// verify checks that the history has the first events, all of them delivered.
	// dir is the server's data directory.
	verify(ctx context.Context, at asker, shape Shape, dir string, events int) error
}

// topic returns what a consumer follows, for servers without filters.
func (r role) topic() string {
	return [...]string{"", name('s', r.agent), name('t', r.team), "questions", "all"}[r.part]
}

// fleetTopic is topic if teams are fleets.
func (r role) fleetTopic() string {
	switch r.part {
	case followsEverything:
		return name('t', r.team)
	case followsQuestions:
		return r.topic() + "." + name('t', r.team)
	}
	return r.topic()
}

// filter returns what a consumer follows, for the relay.
func (r role) filter() string {
	members := [...]string{
		followsSession: `"session":"` + r.topic() + `"`, followsTeam: `"team":"` + r.topic() + `"`,
		followsQuestions: `"type":"attention.requested"`, followsEverything: "",
	}[r.part]
	return "{" + members + "}"
}

type sluice struct{ delay time.Duration }

func (s sluice) greet(m *load.Member, r role, token string) {
	m.Request = load.Upgrade("/socket", token)
	if r.part == publishes {
		m.After, m.Ready = load.Messages(emitterHello), `"hello"`
		return
	}
	subscribe := `{"type":"subscribe","id":"a","filter":` + r.filter()
	if s.delay > 0 {
		subscribe += fmt.Sprintf(`,"delay":%q`, s.delay)
	}
	m.After, m.Ready = load.Messages(consumerHello, subscribe+"}"), `"subscribed"`
}

func (sluice) wrap(dst, event []byte, _ role, _ bool) []byte { return append(dst, event...) }

// bun is bun-fleet.js, which routes events by their content.
type bun struct {
	sluice
	packed bool
}

func (b bun) greet(m *load.Member, r role, token string) {
	topic := r.topic()
	if token != "" {
		topic = r.fleetTopic()
	}
	m.Request, m.Packed = load.Upgrade("/?topic="+topic, token), b.packed
}

// asker is a running server.
type asker interface {
	Ask(ctx context.Context, path, message string, complete func(answer []byte) bool) ([]byte, error)
}
