package erasing

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/pushtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

var program string

func TestMain(m *testing.M) { os.Exit(testrelay.MainWithProgram(m, &program)) }

const withHistory = "SLUICE_HISTORY=64MiB"

// Every text of a customer contains its mark. The first two use the fleet acme in turn.
const (
	formerMark = "zq7former"
	nextMark   = "xk4next"
	otherMark  = "vj9other"
)

func token(name string) string { return name + "-0123456789abcdef0123456789abcdef" }

// node is a relay with a data directory, over all its runs.
type node struct {
	*process.Relay
	t        *testing.T
	dir      string
	settings []string
	push     *pushtest.Service
}

func newNode(t *testing.T, settings ...string) *node {
	var access string
	for _, fleet := range []string{"acme", "stays"} {
		access += fmt.Sprintf("[[grant]]\nname = %q\nfleet = %[1]q\ntoken = %q\nmay = ['observe', 'publish', 'control', 'operate']\n", fleet, token(fleet))
	}
	n := &node{t: t, dir: t.TempDir(), push: pushtest.Start(t)}
	n.settings = slices.Concat(settings, []string{testrelay.Access(t, access), "AEP_TOKEN=" + token("plain"), "SLUICE_DATA=" + n.dir})
	for name, value := range n.push.Settings(map[string]string{}) {
		n.settings = append(n.settings, name+"="+value)
	}
	return n
}

func (n *node) start(program string) *node {
	n.t.Helper()
	r, err := process.StartRelay(process.RelayCommand(program, []string{"serve"}, n.settings...))
	fixture.NoError(n.t, err)
	n.t.Cleanup(r.Kill)
	n.Relay = r
	return n
}

func (n *node) as(name string) *fixture.Relay {
	return &fixture.Relay{Addr: n.Addr, Token: token(name)}
}

func (n *node) do(name, line, body string) *relaytest.Response {
	n.t.Helper()
	f := n.as(name)
	method, path, _ := strings.Cut(line, " ")
	return f.Do(n.t, method, f.Bearing(method, path, "", body, f.Auth()...))
}

// run runs "sluice fleets erase", whose output must contain text.
func (n *node) run(name, args string, code int, text string) {
	n.t.Helper()
	cmd := process.Command(program, strings.Fields("fleets erase --url http://"+n.Addr+" "+args), "AEP_TOKEN="+token(name))
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
		n.t.Fatalf("fleets erase %s: %v: %s\nwant exit code %d and %q", args, err, out, code, text)
	}
}

func (n *node) erase() {
	n.t.Helper()
	n.run("plain", "acme --yes", 0, "Erased fleet acme.")
}

// publish uses the same ids for every customer, so a leftover would make them duplicates.
func (n *node) publish(fleet, mark string) {
	n.t.Helper()
	for i, session := range []string{"job", mark + "-session"} {
		n.as(fleet).Post(n.t, fmt.Sprintf(`{"aep":"0.1","id":"e%d","type":"run.finished","time":%q,"source":"test","agent":"a","session":%q,"run":"r","seq":1,`+
			`"sluiceproject":"%s-project","data":{"gen_ai.usage.input_tokens":1200,"summary":"%[4]s-text"}}`, i, time.Now().UTC().Format(time.RFC3339), session, mark))
	}
}

// fillOwnFiles stores what only this node keeps: an aep-0.1 event and a device, whose
// registration it returns.
func (n *node) fillOwnFiles(fleet, mark string) (device string) {
	n.t.Helper()
	w := n.dialAEPWS(fleet)
	defer w.Close()
	w.Say(fixture.AEPWSDomain("agent:a", mark))
	w.Want("event.acknowledged")
	device = n.push.Subscribe().Registration(false, false)
	fixture.WantStatusText(n.t, "registering", n.do(fleet, "POST /devices", device), 200, "")
	return device
}

func (n *node) wantDevice(fleet, device string, status int) {
	n.t.Helper()
	fixture.WantStatusText(n.t, "a test of the device", n.do(fleet, "POST /devices/test", device), status, "")
}

func (n *node) dialAEPWS(name string) *fixture.AEPWS {
	n.t.Helper()
	ws, err := relaytest.DialWS(n.Addr, "/aep", relaytest.WSOptions{Headers: append(n.as(name).Auth(), "Sec-WebSocket-Protocol: aep-0.1")})
	fixture.NoError(n.t, err)
	n.t.Cleanup(func() { _ = ws.Close() })
	w := &fixture.AEPWS{WS: ws, T: n.t}
	w.Say(fmt.Sprintf(`{"type":"session.opened","payload":{"session_id":"s%d"}}`, time.Now().UnixNano()))
	w.Want("session.ready")
	return w
}

// wantAEPWS replays the aep-0.1 log, which must begin with these events.
func (n *node) wantAEPWS(name string, ids ...string) {
	n.t.Helper()
	n.wantAEPWSAfter(name, "start:0", ids...)
}

func (n *node) wantAEPWSAfter(name, cursor string, ids ...string) {
	n.t.Helper()
	w := n.dialAEPWS(name)
	defer w.Close()
	w.Say(`{"aep_version":"0.1","id":"sub","type":"subscription.requested","source":"agent:a","created_at":"2026-01-01T00:00:00Z",` +
		`"payload":{"types":["task.*"],"delivery_mode":"replayable","from_cursor":"` + cursor + `"}}`)
	w.Want("subscription.created")
	for _, id := range ids {
		if got := w.Want("task.progress").ID; got != id {
			n.t.Fatalf("%s replays %s, want %s", name, got, id)
		}
	}
}

// wantMarks checks that each route shows exactly these customers to a token.
func (n *node) wantMarks(name string, marks ...string) {
	n.t.Helper()
	for _, target := range []string{
		"/stream?live=0&from=all", "/stream?live=0&since=1h", "/sessions", "/sessions?since=1d", "/usage?by=project",
	} {
		r := n.as(name).Get(n.t, target)
		for _, mark := range []string{formerMark, nextMark, otherMark} {
			if r.Status != 200 || bytes.Contains(r.Body, []byte(mark)) != slices.Contains(marks, mark) {
				n.t.Fatalf("%s as %s: got %d %s\nwant only %v", target, name, r.Status, r.Body, marks)
			}
		}
		if bytes.Contains(r.Body, []byte("event: gap")) {
			n.t.Fatalf("%s as %s has a gap: %s", target, name, r.Body)
		}
	}
}

// filesWith lists the files of the data directory that contain text.
func (n *node) filesWith(text string) (names []string) {
	paths, _ := filepath.Glob(filepath.Join(n.dir, "*"))
	for _, path := range paths {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(text)) { // a temporary file may be gone
			names = append(names, filepath.Base(path))
		}
	}
	return names
}

func (n *node) awaitCleanFiles(device string) {
	n.t.Helper()
	key := fixture.Submatch(n.t, `"auth":"([^"]+)"`, device)
	poll.NoError(n.t, func() error {
		if left := append(n.filesWith(formerMark), n.filesWith(key)...); len(left) > 0 {
			return fmt.Errorf("the erased fleet is still in %v", left)
		}
		return nil
	})
}

// awaitBlock reads a stream up to a block that contains all the texts.
func awaitBlock(t *testing.T, s *relaytest.Stream, texts ...string) {
	t.Helper()
	for deadline := time.Now().Add(poll.Patience); ; {
		b, err := s.Next(time.Until(deadline))
		if err != nil {
			t.Fatalf("waiting for %q: %v", texts, err)
		}
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(b.Raw, text) }) {
			return
		}
	}
}

func (n *node) open(name, target string) *relaytest.Stream {
	n.t.Helper()
	s, err := relaytest.OpenStream(n.Addr, target, relaytest.StreamOptions{Token: token(name)})
	fixture.NoError(n.t, err)
	n.t.Cleanup(func() { s.Close() })
	return s
}
