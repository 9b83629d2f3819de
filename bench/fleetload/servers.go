package fleetload

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/report"
	"github.com/sluice-relay/sluice/bench/scenario"
)

// delay is how long the teams' routine events may wait, where they do.
const delay = 250 * time.Millisecond

// relayHistory is what a deployed relay keeps.
const relayHistory = "on disk, synced"

// server is one contestant. Immutable.
type contestant struct {
	name, title string
	program     string // for scenario.Launch
	env         []string
	delayed     bool
	color       string  // in the plots, on a light or a dark ground
	firstRate   float64 // where the search begins
	dialect     dialect

	// These are for the deployed forms.
	history     string // what it keeps, in a few words
	onRequest   bool   // it runs only if Options.Only selects it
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

// The servers' colours.
const (
	sluiceColor     = "#e5532d"
	sluiceSSEColor  = "#db61a2"
	sluiceGzipColor = "#a8327a"
	bunColor        = "#2f81f7"
	bunDeflateColor = "#bf8700"
	natsColor       = "#1a9e77"
	centrifugoColor = "#a371f7"
)

// memoryServers are the contestants in the forms Plain and TLS, in the order of the report.
var memoryServers = []contestant{
	delayedRelay(delay, 4*commonRate),
	{name: sluiceNoDelay, color: sluiceColor, title: "Sluice", program: report.TargetSluice, firstRate: commonRate, dialect: sluice{}},
	delayedBun(delay, 4*commonRate),
	{name: "bun", color: bunColor, title: "Bun", program: "bun-fleet.js", firstRate: commonRate, dialect: bun{}},
	{name: natsName, color: natsColor, title: "NATS", program: "nats", firstRate: commonRate / 8, dialect: nats{}},
	{name: centrifugoName, color: centrifugoColor, title: "Centrifugo", program: "centrifugo", firstRate: commonRate / 8, dialect: centrifugo{}},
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
		name: sluiceDelay, color: sluiceColor, title: "Sluice, delay=" + delay.String(), history: relayHistory,
		program: report.TargetSluice, firstRate: firstRate, delayed: true, dialect: sluice{delay: delay},
	}
}

func delayedBun(delay time.Duration, firstRate float64, env ...string) contestant {
	return contestant{
		name: bunDelay, color: bunColor, title: "Bun, delay in JavaScript", history: "none",
		program: "bun-fleet.js", firstRate: firstRate, delayed: true, dialect: bun{packed: true},
		env: append(env, fmt.Sprint("BENCH_DELAY_MS=", delay.Milliseconds())),
	}
}

// compressingBun sends fewer bytes than the other Bun, for more CPU.
func compressingBun() contestant {
	s := delayedBun(delay, 2*commonRate, "BENCH_COMPRESS=1")
	s.name = bunDeflate
	s.title = "Bun, delay and compression"
	s.color = bunDeflateColor
	s.onRequest = true
	return s
}

func deployedNATS(d jetStream, firstRate float64) contestant {
	return contestant{
		name: natsName, color: natsColor, title: "NATS JetStream", history: "on disk, not synced",
		program: "nats-deployed.conf", firstRate: firstRate, dialect: d,
	}
}

func deployedCentrifugo(d centrifugoHistory, firstRate float64) contestant {
	return contestant{
		name: centrifugoName, color: centrifugoColor, title: "Centrifugo", history: "in memory",
		program: "centrifugo-deployed.json", firstRate: firstRate, dialect: d,
	}
}

// serverNamed returns one of memoryServers.
func serverNamed(name string) *contestant { return Plain.contestant(name) }

func (s *contestant) isRelay() bool { return s.program == report.TargetSluice }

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
	m.Request = scenario.Upgrade("/socket", token)
	if r.part == publishes {
		m.After, m.Ready = messages(emitterHello), `"hello"`
		return
	}
	subscribe := `{"type":"subscribe","id":"a","filter":` + r.filter()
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
	if token != "" {
		topic = r.fleetTopic()
	}
	m.Request, m.Packed = scenario.Upgrade("/?topic="+topic, token), b.packed
}

// asker is a running server.
type asker interface {
	Ask(ctx context.Context, path, message string, complete func(answer []byte) bool) ([]byte, error)
}
