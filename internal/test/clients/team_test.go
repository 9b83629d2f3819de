package clients

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// team is one test's relay, which keeps its ports and data over restarts, and the
// client under test.
type team struct {
	t       *testing.T
	client  string
	command []string // of the client's driver
	program string   // of the relay
	home    string
	url     string // of the TLS listener, which the clients use
	plain   string // host:port of the other, for the test's own requests
	own     []string
	relay   *process.Relay
}

func newTeam(t *testing.T, client string, command []string) *team {
	port, tlsPort := testrelay.FixedPort(t), testrelay.FixedPort(t)
	return &team{
		t: t, client: client, command: command, program: program, home: t.TempDir(),
		url: "https://127.0.0.1:" + tlsPort, plain: "127.0.0.1:" + port,
		own: []string{"AEP_PORT=" + port, "SLUICE_TLS_HOST=127.0.0.1", "SLUICE_TLS_PORT=" + tlsPort, "SLUICE_DATA=" + t.TempDir()},
	}
}

// start starts the relay. The settings win over those of init.
func (m *team) start(settings ...string) {
	m.t.Helper()
	relay, err := process.StartRelay(process.RelayCommand(m.program, []string{"serve"}, slices.Concat(machine.settings, m.own, settings)...))
	must(m.t, err)
	m.t.Cleanup(relay.Kill)
	m.relay = relay
}

func (m *team) stop() {
	m.t.Helper()
	must(m.t, m.relay.Stop())
}

// invitation returns a person's invitation to an address.
func invitation(name, address string) string {
	i := machine.people[name]
	i.URL = address
	return i.Encode()
}

// join returns a client that has nothing but a person's invitation.
func (m *team) join(name string, options object) *driver {
	m.t.Helper()
	d := m.driver("AEP_TOKEN=" + invitation(name, m.url))
	d.do("connect", options)
	return d
}

// sign returns a token of the fleet. By default it has all rights but operate, for an hour.
func (m *team) sign(c signed.Claims) string {
	c.Fleet = fleet
	if c.May == nil {
		c.May = []string{"observe", "publish", "control"}
	}
	if c.Expires.IsZero() {
		c.Expires = time.Now().Add(time.Hour)
	}
	token, err := machine.signer.Sign(c)
	must(m.t, err)
	return token
}

// write replaces a file below the clients' home directory, and returns its path.
func (m *team) write(name, text string) string {
	path := filepath.Join(m.home, name)
	must(m.t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(m.t, os.WriteFile(path+".new", []byte(text), 0o600))
	must(m.t, os.Rename(path+".new", path))
	return path
}

// sluice runs a command with a token, and returns its output and exit code.
func (m *team) sluice(token string, args ...string) (string, int) {
	cmd := process.Command(program, args, "HOME="+m.home, "SLUICE_URL=http://"+m.plain, "AEP_TOKEN="+token)
	out, _ := cmd.CombinedOutput() // the code tells
	return string(out), cmd.ProcessState.ExitCode()
}

// event is an event as the tests read it.
type event struct {
	ID, Type, Time, Source, Agent, Session, Subject, Cause, Run, Capture, Severity string
	Seq, Epoch                                                                     int64
	Data                                                                           json.RawMessage
	SluiceBy, SluiceReason, SluiceOwner, SluiceKey                                 string
	Step, ChatUser                                                                 string
	SluiceExclusive                                                                bool

	text string
}

func (e *event) UnmarshalJSON(text []byte) error {
	type members event
	e.text = string(text)
	return json.Unmarshal(text, (*members)(e))
}

func (e event) MarshalJSON() ([]byte, error) { return []byte(e.text), nil }

// stored returns a session's events in the relay's log, without repeats.
func (m *team) stored(session string) []event {
	m.t.Helper()
	return m.matching(`{"session":"` + session + `"}`)
}

// matching is stored for any filter.
func (m *team) matching(filter string) (events []event) {
	m.t.Helper()
	query := url.Values{"cursor": {"start"}, "live": {"0"}, "filter": {filter}}
	r, err := relaytest.Get(m.plain, relaytest.WithToken("/stream?"+query.Encode(), machine.operator), poll.Patience)
	must(m.t, err)
	seen := map[string]bool{}
	for line := range strings.Lines(string(r.Body)) {
		text, isData := strings.CutPrefix(line, "data: ")
		if !isData || seen[text] {
			continue
		}
		seen[text] = true
		events = append(events, decode[event](m.t, []byte(text)))
	}
	return events
}

// await waits until the relay has stored an event of a type in a session, and returns the last such.
func (m *team) await(session, typ string) (found event) {
	m.t.Helper()
	poll.Until(m.t, typ+" in "+session, func() bool {
		for _, e := range m.stored(session) {
			if e.Type == typ {
				found = e
			}
		}
		return found.Type != ""
	})
	return found
}

// wantTypes checks the types of all stored events of a session.
func (m *team) wantTypes(session string, want ...string) []event {
	m.t.Helper()
	events := m.stored(session)
	var got []string
	for _, e := range events {
		got = append(got, e.Type)
	}
	if !slices.Equal(got, want) {
		m.t.Fatalf("session %s has %v, want %v", session, got, want)
	}
	return events
}

// peer is a socket that writes to the wire, as a program without a client does.
type peer struct {
	t  *testing.T
	ws *relaytest.WS
}

func (m *team) connect(token string) *peer {
	m.t.Helper()
	ws, err := relaytest.DialWS(m.plain, "/socket", relaytest.WSOptions{Token: token})
	must(m.t, err)
	m.t.Cleanup(func() { _ = ws.Close() })
	p := &peer{m.t, ws}
	p.say(`{"type":"hello","versions":["0.1"]}`)
	return p
}

// dial connects a peer that reads the acknowledgements of a session.
func (m *team) dial(token, session string) *peer {
	m.t.Helper()
	p := m.connect(token)
	p.say(`{"type":"subscribe","filter":{"session":"` + session + `","type":["control.accepted","control.rejected"]}}`)
	p.until(func(e event) bool { return e.Type == "subscribed" })
	return p
}

func (p *peer) say(text string) {
	p.t.Helper()
	must(p.t, p.ws.SendText(text))
}

// until returns the first message that matches.
func (p *peer) until(matches func(event) bool) event {
	p.t.Helper()
	deadline := time.Now().Add(poll.Patience)
	for {
		m, err := p.ws.Next(poll.Patience)
		must(p.t, err)
		if time.Now().After(deadline) { // heartbeats keep Next from failing
			p.t.Fatalf("no matching message within %v", poll.Patience)
		}
		if m.Opcode != relaytest.OpText {
			continue
		}
		if e := decode[event](p.t, m.Data); matches(e) {
			return e
		}
	}
}

// command sends a command until it has a route, and returns the acknowledgement or the relay's error.
func (p *peer) command(c relaytest.Event) (reply event) {
	p.t.Helper()
	c.NoSeq = true
	if c.ID == "" {
		c.ID = relaytest.NewID()
	}
	poll.Until(p.t, "the agent has claimed "+c.Session, func() bool {
		p.say(c.JSON())
		reply = p.until(func(e event) bool { return e.Cause == c.ID })
		return reply.Type != "error" || !strings.Contains(reply.text, `"no-route"`)
	})
	return reply
}

func decode[T any](t *testing.T, text []byte) (v T) {
	t.Helper()
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatalf("%v: %.300s", err, text)
	}
	return v
}
