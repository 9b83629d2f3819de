package aepwsserver

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"
)

// Random clients publish, subscribe, resume and reject. After each step, every
// client must have received exactly what a model predicts.
//
// Covers B65, B66, R3528.
func TestFleetsAreIsolated(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newFleetModel(t, seed)
			steps := []func(*fleetClient){m.publish, m.publish, m.subscribe, m.reject}
			for range 120 {
				oneOf(m.rnd, steps...)(oneOf(m.rnd, m.clients...))
				m.compare()
			}
		})
	}
}

type fleetModel struct {
	*rig
	rnd     *rand.Rand
	clients []*fleetClient
	events  []fleetEvent // event n is at n-1
}

type fleetEvent struct{ fleet, tenant, id string }

type fleetClient struct {
	*wire
	fleet, tenant    string // no fleet stands for all
	observe, publish bool
	subs             int
	unacked          []int // events sent to sub_1
	expected         []string
}

func oneOf[T any](rnd *rand.Rand, list ...T) T { return list[rnd.IntN(len(list))] }

func (c *fleetClient) seesFleet(e fleetEvent) bool { return c.fleet == "" || c.fleet == e.fleet }
func (c *fleetClient) gets(e fleetEvent) bool      { return c.seesFleet(e) && c.tenant == e.tenant }

func (c *fleetClient) expect(format string, args ...any) {
	c.expected = append(c.expected, fmt.Sprintf(format, args...))
}

func newFleetModel(t *testing.T, seed uint64) *fleetModel {
	quiet := func(s *Settings) { s.Heartbeat, s.AckTimeout = 0, time.Hour }
	m := &fleetModel{
		rig: newRig(t, rigConfig{loops: 2, token: "plain", deliver: true, settings: quiet}),
		rnd: rand.New(rand.NewPCG(seed, 0)),
	}
	if seed%2 == 1 { // replays and cursors come from the file
		m.surface.hub.tail = newTail(0, 2, 1<<20)
	}
	odd := []string{"blue", "default", "2", `\u00ffblue\u00ff`, `blue\u0000`, `\udcffblue\udcff`}[seed%6]
	grants := specs{}
	for i := range 12 {
		may := oneOf(m.rnd, []string{"observe"}, []string{"publish"}, []string{"observe", "publish"})
		c := &fleetClient{
			fleet: oneOf(m.rnd, "", "default", "blue", "blue2"), tenant: oneOf(m.rnd, "", "", `"tenant_id":"`+odd+`",`),
			wire: m.connect(m.rnd.IntN(2), ""), observe: true, publish: true,
		}
		token, session := "plain", fmt.Sprint("s", i)
		if c.fleet != "" {
			token, session = fmt.Sprint("t", i), "s0"
			c.observe, c.publish = slices.Contains(may, "observe"), slices.Contains(may, "publish")
			grants[token] = spec(token, c.fleet, may...)
			m.load(grants)
		} else if !slices.Contains(may, "publish") {
			token, session = fmt.Sprint("t", i), "s0"
			c.publish = false
			grants[token] = spec(token, "*", may...)
			m.load(grants)
		}
		c.tell("{" + c.tenant + openedWith(session, token)[1:])
		c.expect("session.ready")
		m.clients = append(m.clients, c)
	}
	return m
}

func (m *fleetModel) publish(c *fleetClient) {
	e := fleetEvent{cmp.Or(c.fleet, "default"), c.tenant, fmt.Sprint("e", m.rnd.IntN(8))}
	c.tell(event(e.id))
	m.answered()
	if !c.publish {
		c.expect("event.rejected")
		return
	}
	if !slices.Contains(m.events, e) {
		m.events = append(m.events, e)
		for _, other := range m.clients {
			for sub := range other.subs {
				m.deliver(other, sub+1, len(m.events))
			}
		}
	}
	c.expect("event.acknowledged %s:%d", e.id, slices.Index(m.events, e)+1)
}

// deliver expects event n on a subscription, if the client may have it.
func (m *fleetModel) deliver(c *fleetClient, sub, n int) bool {
	e := m.events[n-1]
	if !c.gets(e) {
		return false
	}
	c.expect("task.progress %s:%d", e.id, n)
	if sub == 1 {
		c.unacked = append(c.unacked, n)
	}
	return true
}

// subscribe resumes from the start, or from the true cursor of any fleet's event.
func (m *fleetModel) subscribe(c *fleetClient) {
	n, cursor, status := m.rnd.IntN(len(m.events)+1), "start:0", "complete"
	if n > 0 {
		cursor = cursorOf(m.events[n-1].id, int64(n))
	}
	if n > 0 && !c.seesFleet(m.events[n-1]) {
		n, status = 0, "gap"
		if oldest := m.events[0]; c.seesFleet(oldest) {
			status += " " + oldest.id + ":1"
		}
	}
	c.tell(fmt.Sprintf(`{"type":"subscription.requested","payload":{"types":[%q,"event.dead_lettered"],`+
		`"delivery_mode":"at_least_once","from_cursor":%q}}`, oneOf(m.rnd, "*", "task.*"), cursor))
	if !c.observe {
		c.expect("subscription.rejected")
		return
	}
	c.subs++
	c.expect("subscription.created %s", status)
	count := 0
	for n++; n <= len(m.events); n++ {
		if m.deliver(c, c.subs, n) {
			count++
		}
	}
	c.expect("event.replayed %d", count)
}

// reject makes a dead letter, which belongs to the event's fleet.
func (m *fleetModel) reject(c *fleetClient) {
	if len(c.unacked) == 0 {
		return
	}
	e, letters := m.events[c.unacked[0]-1], &m.surface.hub.counts.letters
	c.unacked = c.unacked[1:]
	observesAll := c.fleet == "" && !c.publish
	if observesAll {
		letters = &m.surface.hub.counts.lettersSkipped
	}
	before := letters.Load()
	m.pass(time.Second) // a subscription makes one letter a second
	c.tell(fmt.Sprintf(`{"type":"event.rejected","payload":{"acknowledged_event_id":%q,"subscription_id":"sub_1"}}`, e.id))
	m.await("the dead letter", func() bool { return letters.Load() > before })
	m.run()
	for _, other := range m.clients {
		for range other.subs {
			if other.gets(e) && !observesAll {
				other.expect("event.dead_lettered %s", e.id)
			}
		}
	}
}

// revealing matches the members that carry an event's id, a position or a count.
var revealing = regexp.MustCompile(`"(?:cursor|status|oldest_cursor|events_replayed|dropped|original_event_id)":"?([^",}]+)`)

func (m *fleetModel) summary(text []byte) string {
	var e struct{ Type string }
	if err := json.Unmarshal(text, &e); err != nil {
		m.t.Fatalf("%v in %q", err, text)
	}
	for _, member := range revealing.FindAllSubmatch(text, -1) {
		e.Type += " " + string(member[1])
	}
	return e.Type
}

func (m *fleetModel) compare() {
	m.run()
	for _, c := range m.clients {
		got := c.framesAs(m.summary)
		slices.Sort(got)
		slices.Sort(c.expected)
		if !slices.Equal(got, c.expected) {
			m.t.Fatalf("fleet %q, %s got %q, want %q", c.fleet, c.tenant, got, c.expected)
		}
		c.expected = nil
	}
}
