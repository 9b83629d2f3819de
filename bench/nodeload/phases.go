package nodeload

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	delay = 250 * time.Millisecond
	// heartbeat is the time in which each consumer gets one ping (R330).
	heartbeat = 25 * time.Second
	// forcedCollection is how long the runtime goes without a collection at most.
	forcedCollection = 2 * time.Minute
	// drainSteps and drainStep make a drain window of a second.
	drainSteps, drainStep = 20, 50 * time.Millisecond

	question, routine = "attention.requested", "progress.status"
)

// phases happen to a node in this order. Each checks its own outcome.
var phases = []struct {
	name string
	run  func(*trial) error
}{
	{"all connect", (*trial).connect},
	{"25 s without events", (*trial).idle},
	{"a scrape of the metrics", (*trial).scrape},
	{"the operator's list of consumers", (*trial).listSlowest},
	{"broadcast: a question in each team", func(t *trial) error { return t.broadcast(question) }},
	{"broadcast: a routine event in each team", func(t *trial) error { return t.broadcast(routine) }},
	{"none reads for 7 s after a question", (*trial).stall},
	{"all drop", (*trial).drop},
	{"all return and resume", (*trial).resume},
	{"a reload that revokes a tenth", (*trial).reload},
	{"shutdown", (*trial).shutDown},
}

// trial is one run of the phases.
type trial struct {
	*node
	audience
	values []results.Value

	heapBytes  int64         // of all consumers
	collection time.Duration // CPU time of one, with all consumers connected
	seq        uint64        // of the last round of events
	cursor     string        // after that round
}

// measure takes a new node through all phases.
func measure(ctx context.Context, consumers int) ([]results.Value, error) {
	runtime.LockOSThread() // for its CPU clock
	defer runtime.UnlockOSThread()
	// The collector here is the relay's, so it must not have the setting of a benchmark's client.
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	n, err := newNode(ctx)
	if err != nil {
		return nil, err
	}
	t := &trial{node: n, audience: audience{node: n, consumers: make([]consumer, consumers)}}
	for _, p := range phases {
		t.spent = cost{}
		t.subscribed = 0
		t.events = 0
		t.pings = 0
		t.closes = 0
		err := p.run(t)
		if err := cmp.Or(ctx.Err(), err, expect("panics", int(t.loop.Panics()), 0)); err != nil {
			return nil, fmt.Errorf("%s: %w", p.name, err)
		}
		t.values = append(t.values, totalOf(p.name).Time(t.spent.total), longestOf(p.name).Time(t.spent.longest))
	}
	return t.values, nil
}

func expect(what string, got, want int) error {
	if got != want {
		return fmt.Errorf("%d %s, want %d", got, what, want)
	}
	return nil
}

// collect runs the collector, and returns the live heap and the CPU time it took.
func collect() (heapBytes int64, took time.Duration) {
	before := cpuTime(unix.CLOCK_PROCESS_CPUTIME_ID)
	runtime.GC()
	took = cpuTime(unix.CLOCK_PROCESS_CPUTIME_ID) - before
	return int64(memory().HeapAlloc), took
}

func memory() (m runtime.MemStats) {
	runtime.ReadMemStats(&m)
	return m
}

// connect also measures the heap and a collection, less the simulator's part.
func (t *trial) connect() error {
	t.prepare("")
	collect()
	ownBytes, ownTime := collect()
	t.arrive()
	collect()
	heapBytes, took := collect()
	t.heapBytes, t.collection = heapBytes-ownBytes, max(took-ownTime, 0)
	t.values = append(t.values, heapEach.Of(float64(t.heapBytes/int64(len(t.consumers)))))
	return expect("subscriptions", t.subscribed, len(t.consumers))
}

// arrive connects all consumers. Each takes two events: the upgrade, and the hello.
func (t *trial) arrive() {
	t.each(t.consumers, pollEvents/2, func(c *consumer) { c.owe(upgrade) })
}

// idle derives the collector's share from how soon the garbage doubles the heap.
func (t *trial) idle() error {
	before := memory().TotalAlloc
	t.pass(heartbeat + time.Second/10)
	garbage := float64(memory().TotalAlloc-before) / heartbeat.Seconds()
	collections := max(garbage/float64(t.heapBytes), 1/forcedCollection.Seconds()) // each second
	t.values = append(t.values, idleLoop.Of(float64(t.spent.total)/heartbeat.Seconds()), idleCollector.Of(float64(t.collection)*collections))
	return expect("pings", min(t.pings, len(t.consumers)), len(t.consumers))
}

var cursorField = regexp.MustCompile(`(?i)^HTTP/1.1 202 (?s:.*)Sluice-Cursor: (\S+)`)

// publish posts an event to the first session of each team, and returns how many
// deliveries that makes.
func (t *trial) publish(typ string) (deliveries int, err error) {
	t.seq++
	var texts []string
	for i := range teams {
		e := relaytest.Padded(sessionName(i), t.seq, "", 400)
		e.Type, e.Agent = typ, teamName(i)
		texts = append(texts, e.JSON())
	}
	body, events := relaytest.NDJSON(texts...), &socketEvents{}
	socket := t.newSocket(events)
	t.timed(func() {
		events.Handler = t.worker.Accept(socket)
		events.OnData(fmt.Appendf(nil, "POST /events HTTP/1.1\r\nHost: relay\r\nAuthorization: Bearer %s\r\nAEP-Version: 0.1\r\n"+
			"Content-Type: application/x-ndjson\r\nContent-Length: %d\r\n\r\n%s", publisherToken, len(body), body))
	})
	t.pass(2 * delay)
	socket.Reset()
	t.settle()
	field := cursorField.FindSubmatch(socket.Received())
	if field == nil {
		return 0, fmt.Errorf("the relay answers the events with %.300q", socket.Received())
	}
	t.cursor = string(field[1])
	for i := range t.consumers {
		switch what, nth := interestOf(i); {
		case what == oneTeam, what == oneSession && nth/sessionFollowers < teams:
			deliveries++
		case what == everything, what == allQuestions && typ == question:
			deliveries += teams
		}
	}
	return deliveries, nil
}

func (t *trial) broadcast(typ string) error {
	want, err := t.publish(typ)
	return cmp.Or(err, expect("deliveries", t.events, want))
}

// stall is an outage of the network that the connections survive.
func (t *trial) stall() error {
	for i := range t.consumers {
		t.consumers[i].Stall()
	}
	want, err := t.publish(question)
	t.pass(surface.StallAfter + 2*time.Second)
	t.each(t.consumers, pollEvents*10/4, func(c *consumer) { c.Room(simloop.Unlimited) }) // 40 % have unsent bytes
	return cmp.Or(err, expect("deliveries", t.events, want))
}

func (t *trial) drop() error {
	t.each(t.consumers, pollEvents, func(c *consumer) { c.Reset() })
	return expect("connections", int(t.worker.Conns()), 0)
}

// resume brings the consumers back after they have missed a round of questions.
// The followers of a session ask for its second event and all later ones.
func (t *trial) resume() error {
	t.prepare(t.cursor)
	collect()
	repeated := min(teams*sessionFollowers, len(t.consumers)*6/10) * int(t.seq-1)
	want, err := t.publish(question)
	t.arrive()
	return cmp.Or(err, expect("subscriptions", t.subscribed, len(t.consumers)), expect("deliveries", t.events, want+repeated))
}

func (t *trial) reload() error {
	err := t.loadAccess(staffGrant)
	t.loop.Later(t.worker.EndRevoked)
	t.settle()
	return cmp.Or(err, expect("closes", t.closes, len(t.consumers)/guestShare))
}

// shutDown follows relay.Relay.Shutdown, with a drain window.
func (t *trial) shutDown() error {
	open := int(t.worker.Conns())
	t.loop.Later(t.worker.StopServing)
	for steps := drainSteps; steps > 1; steps-- {
		t.loop.Later(func() { t.worker.TellPeers(t.worker.PeersLeft() / steps) })
		t.pass(drainStep)
	}
	t.loop.Later(t.worker.Shutdown)
	t.settle()
	return cmp.Or(expect("closes", t.closes, open), expect("connections", int(t.worker.Conns()), 0))
}
