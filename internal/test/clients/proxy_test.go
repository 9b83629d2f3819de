package clients

import (
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// elsewhere is an address of this machine that no client counts as loopback. Unlike a name, it needs no lookup.
const elsewhere = "0.0.0.0"

const proxyPassword = "open-sesame"

// proxy leads each CONNECT with the right password to a team's relay, whatever its target.
type proxy struct {
	address  string
	requests atomic.Int64
}

func (m *team) startProxy() *proxy {
	p := &proxy{}
	login := "Basic " + base64.StdEncoding.EncodeToString([]byte("worker:"+proxyPassword))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.requests.Add(1)
		if r.Method != http.MethodConnect || r.Header.Get("Proxy-Authorization") != login {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		relay, err := net.Dial("tcp", strings.TrimPrefix(m.url, "https://"))
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer relay.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(client, relay)
			_ = client.Close()
		}()
		_, _ = io.Copy(relay, client)
	}))
	m.t.Cleanup(server.Close)
	p.address = server.Listener.Addr().String()
	return p
}

// joinBehind returns a client whose environment names the proxy, for a relay at a port of elsewhere.
func (m *team) joinBehind(p *proxy, port, password, exceptions string, options object) *driver {
	m.t.Helper()
	d := m.driver(
		"AEP_TOKEN="+invitation("alice", "https://"+net.JoinHostPort(elsewhere, port)),
		"HTTPS_PROXY=http://worker:"+password+"@"+p.address, "NO_PROXY="+exceptions, "no_proxy="+exceptions,
	)
	d.do("connect", options)
	return d
}

// Covers R4100.
func TestAClientReachesTheRelayThroughAProxy(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.joinBehind(team.startProxy(), testrelay.FixedPort(t), proxyPassword, "other.example", nil)
		alice.openEcho()
		alice.do("sessions", nil)
		alice.do("close", nil)
	})
}

// Covers R4100.
func TestNoProxyExemptsTheRelay(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		p := team.startProxy()
		alice := team.joinBehind(p, testrelay.FixedPort(t), proxyPassword, "other.example,"+elsewhere, nil)
		alice.emit("s", "session.started")
		alice.awaitProblem("unreachable")
		if requests := p.requests.Load(); requests > 0 {
			t.Errorf("the proxy has got %d requests", requests)
		}
	})
}

// Covers R4101.
func TestAProxyIsTheFirstChoiceOnlyInGo(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		p := team.startProxy()
		alice := team.joinBehind(p, team.url[strings.LastIndex(team.url, ":")+1:], proxyPassword, "", nil)
		alice.emit("s", "session.started")
		alice.do("close", nil)
		if requests := p.requests.Load(); (requests > 0) != (team.client == "go") {
			t.Errorf("the proxy has got %d requests", requests)
		}
	})
}

// Covers R4102.
func TestAnErrorNamesTheProxyWithoutItsPassword(t *testing.T) {
	const wrong = "not-the-password"
	forEachClient(t, func(t *testing.T, team *team) {
		p := team.startProxy()
		alice := team.joinBehind(p, testrelay.FixedPort(t), wrong, "", object{"timeout": 1000})
		alice.emit("s", "session.started")
		alice.awaitProblem("unreachable")
		for _, f := range append(alice.problemsOf("unreachable"), alice.begin("flush", nil).fails("unreachable")) {
			if !strings.Contains(f.Message, p.address) || strings.Contains(f.Message, wrong) {
				t.Errorf("the error says: %s", f.Message)
			}
		}
	})
}
