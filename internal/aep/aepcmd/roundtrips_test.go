package aepcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// overlaps runs a command behind a gate that waits for that many requests at once.
func (s *steering) overlaps(line string, together int, stdout string) *relaytest.Gate {
	s.t.Helper()
	gate := relaytest.StartGate(s.t, s.addr, together)
	s.run(line+" --url "+gate.URL, cmdline.ExitOK, stdout, "")
	return gate
}

// newOwnedSteering returns a relay on which ann's session ab1 has the open question q. Her grant
// has the given further members.
func newOwnedSteering(t *testing.T, members string) *steering {
	access := "[fleet.blue]\nowners = true\n"
	for name, rest := range map[string]string{"ann/adapter": `may = ["publish"]`, "ann": `may = ["observe", "control"]` + "\n" + members} {
		access += "[[grant]]\nfleet = 'blue'\nname = '" + name + "'\ntoken = '" + tokenOf(name) + "'\n" + rest + "\n"
	}
	p := cmdtest.Serve(t, "SLUICE_ACCESS="+cmdtest.File(t, "access.toml", access))
	target, err := relaytest.StartControlTarget(relaytest.TargetConfig{
		Addr: p.Addr, Token: tokenOf("ann/adapter"), Session: "ab1", Accepts: []string{"control.attention.respond"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = target.Close() })
	s := &steering{t: t, addr: p.Addr, targets: map[string]*relaytest.ControlTarget{"ab1": target}}
	s.env = []string{"SLUICE_URL=http://" + p.Addr, "AEP_TOKEN=" + tokenOf("ann/adapter")}
	s.publish(questionLine("q", 2000, "redacted", "make deploy"))
	s.env[1] = "AEP_TOKEN=" + tokenOf("ann")
	return s
}

// Covers R4250 and R4251.
func TestIndependentRequestsOverlap(t *testing.T) {
	const id = "ab2b8c1e-77aa-4d0e-9c55-0123456789ab"
	s := newSteering(t)
	s.startAgent(id, "wiki", "control.attention.respond", "control.cancel")
	s.emit(id, "attention.requested", pushQuestion)
	for _, c := range []struct {
		line, stdout string
		together     int
		requests     string
	}{
		{"sessions", "\nab1 ", 3, "/sessions /sessions?watch /socket"},
		{"control cancel --session " + id, "^accepted", 2, "/sessions /socket"},
		{"control cancel --session blog", "^accepted", 5, "/sessions /sessions /sessions?watch /socket /socket"},
		{`control pause --yes --filter {"session":"cd1"}`, "accepted", 4, "/sessions /sessions /sessions?watch /socket /socket"},
		{"control respond --option allow --yes --session " + id, "^accepted", 3, "/sessions /sessions?watch /socket /stream"},
		{"control respond --option allow --attention e1005 --session " + id, "^accepted", 4, "/sessions /socket /stream /stream"},
	} {
		gate := s.overlaps(c.line, c.together, c.stdout)
		// Later requests reuse a connection.
		if gate.Requests() != c.requests || gate.Connections() > c.together {
			t.Errorf("%s: %d connections for %q, want %d for %q", c.line, gate.Connections(), gate.Requests(), c.together, c.requests)
		}
	}
}

// Covers R4251.
func TestRespondAsksForOwnersOnce(t *testing.T) {
	s := newOwnedSteering(t, "")
	gate := s.overlaps("control respond --session ab1 --option allow --yes", 6, "^accepted")
	// The second watch and socket are those of a list, in case the name is a short one.
	const want = "/sessions /sessions /sessions?watch /sessions?watch /socket /socket /stream"
	if got := gate.Requests(); got != want {
		t.Errorf("requests %q, want %q", got, want)
	}
}

// Covers R4252.
func TestCommandsWorkWithOneConnection(t *testing.T) {
	s := newOwnedSteering(t, "max_connections = 1")
	s.run("sessions", cmdline.ExitOK, "\nab1 ", "^$")
	for _, flags := range []string{"--yes", "--attention q"} {
		o := sluice.Run(t, nil, s.env, strings.Fields("control respond --session ab1 --option allow "+flags)...)
		_, digests := s.lastAnswer()
		if o.Code != cmdline.ExitOK || strings.Contains(o.Stderr, "warning") || len(digests) != 1 {
			t.Errorf("%s: %+v, digests %q", flags, o, digests)
		}
	}
}

func TestAllStepsUseTheTokenOnStandardInput(t *testing.T) {
	s := newSteering(t)
	s.env = slices.Delete(s.env, 1, 2)
	s.stdin = strings.NewReader(cmdtest.Secret + "\n")
	s.run("control cancel --session blog --token-file -", cmdline.ExitOK, "^accepted", "")
}

// Covers R4255.
func TestLoginTriesBothTokensAtOnce(t *testing.T) {
	s := newOwnedSteering(t, "")
	gate := relaytest.StartGate(t, s.addr, 2)
	s.env = []string{"HOME=" + t.TempDir()}
	s.stdin = strings.NewReader(auth.Invitation{URL: gate.URL, Token: tokenOf("ann"), AdapterToken: tokenOf("ann/adapter")}.Encode())
	s.run("login "+gate.URL, cmdline.ExitOK, "^Logged in", "")
	if got := gate.Requests(); got != "/socket /socket" {
		t.Errorf("requests %q", got)
	}
}
