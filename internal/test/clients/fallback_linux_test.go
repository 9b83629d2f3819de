package clients

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// forEachFallback runs a test in its own network, for each client whose sockets try the direct way first.
func forEachFallback(t *testing.T, test func(t *testing.T, team *team)) {
	driverOf(t, "node") // skips without the other clients
	if !enterOwnNetwork(t) {
		return
	}
	for _, name := range []string{"node", "bun", "asyncio", "blocking"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newTeam(t, name, driverOf(t, name)))
		})
	}
}

// joinPlain returns a client with HTTP_PROXY, for plain HTTP at a port of nearName.
func (m *team) joinPlain(p *proxy, port string) *driver {
	d := m.driver(m.withProxies(nearPlain+":"+port, "HTTP_PROXY=http://"+p.address)...)
	d.do("connect", object{"timeout": neverMillis})
	return d
}

func (p *proxy) hasSeenToken() bool {
	return strings.Contains(p.seen.String(), "Bearer")
}

// Covers R4453.
func TestARestartSendsNoTokenToTheProxy(t *testing.T) {
	forEachFallback(t, func(t *testing.T, team *team) {
		team.start()
		p := team.startProxy(team.plain, "")
		_, port, _ := net.SplitHostPort(team.plain)
		job := team.joinPlain(p, port)
		job.emit("s", "session.started")
		job.do("flush", nil)

		team.stop()
		job.emit("s", "session.ended")
		poll.Until(t, "the client has asked the proxy", p.wasUsed)
		team.start()
		job.do("flush", nil)
		if p.hasSeenToken() {
			t.Errorf("the proxy has read from %s:\n%s", team.client, p.seen.String())
		}
	})
}

// ownAnswer is what a proxy or a gateway answers in place of the relay.
type ownAnswer struct {
	status    int
	challenge []string // the lines of WWW-Authenticate
}

func (a ownAnswer) write(w http.ResponseWriter) {
	w.Header()["Www-Authenticate"] = a.challenge
	w.WriteHeader(a.status)
}

// Covers R4453.
func TestAProxysOwnAnswerEarnsNoToken(t *testing.T) {
	forEachFallback(t, func(t *testing.T, team *team) {
		answers := []ownAnswer{
			{status: http.StatusOK},
			{status: http.StatusUnauthorized}, // a page with a form for the login
			{status: http.StatusUnauthorized, challenge: []string{`Digest realm="a\", Bearer b", bearer = no`, "Bearer-Proxy"}},
			{status: http.StatusForbidden, challenge: []string{"Bearer"}},
			{status: http.StatusUpgradeRequired},
		}
		var requests atomic.Int64
		portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			answers[int(requests.Add(1))%len(answers)].write(w)
			_, _ = io.WriteString(w, "<h1>Welcome</h1>")
		}))
		t.Cleanup(portal.Close)
		p := team.startProxy(portal.Listener.Addr().String(), "")
		job := team.joinPlain(p, testrelay.FixedPort(t))
		job.emit("s", "session.started")
		job.awaitProblem("unreachable")
		poll.Until(t, "the client has had each answer", func() bool { return int(requests.Load()) > len(answers) })
		if p.hasSeenToken() {
			t.Errorf("the proxy has read from %s:\n%s", team.client, p.seen.String())
		}
	})
}

// Covers R4453.
func TestAGatewayNeedNotPassHealthz(t *testing.T) {
	forEachFallback(t, func(t *testing.T, team *team) {
		team.start()
		relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: team.plain})
		// With 401, the gateway demands a token everywhere. Otherwise it answers only /healthz itself.
		answers := []ownAnswer{
			{status: http.StatusUnauthorized, challenge: []string{`Bearer realm="gateway"`}},
			{status: http.StatusUnauthorized, challenge: []string{`Basic realm="a\"b"`, "Negotiate, bearer", "NTLM"}},
			{status: http.StatusNotFound},
			{status: http.StatusOK},
		}
		var round atomic.Int64
		gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			own := answers[round.Load()]
			lacksToken := own.status == http.StatusUnauthorized && r.Header.Get("Authorization") == ""
			if lacksToken || r.URL.Path == "/healthz" {
				own.write(w)
				return
			}
			relay.ServeHTTP(w, r)
		}))
		t.Cleanup(gateway.Close)
		p := team.startProxy(gateway.Listener.Addr().String(), "")
		job := team.joinPlain(p, testrelay.FixedPort(t))
		for i := range answers {
			round.Store(int64(i))
			p.disconnect()
			session := strconv.Itoa(i)
			job.emit(session, "session.started")
			job.do("flush", nil)
			job.do("sessions", nil)
			team.wantTypes(session, "session.started")
		}
	})
}

// Covers R4453.
func TestTheNextConnectionGoesDirectlyAgain(t *testing.T) {
	forEachFallback(t, func(t *testing.T, team *team) {
		behindFirewall := newTeam(t, team.client, nil)
		behindFirewall.start()
		p := team.startProxy(behindFirewall.plain, "")
		_, port, _ := net.SplitHostPort(team.plain)
		job := team.joinPlain(p, port)
		job.emit("s", "session.started")
		job.do("flush", nil)
		if !p.hasSeenToken() {
			t.Fatal("the client has not used the proxy")
		}

		team.start()
		p.disconnect()
		job.emit("s", "session.ended")
		job.do("flush", nil)
		team.wantTypes("s", "session.ended")
	})
}

// Covers R4102.
func TestAnErrorNamesTheProxyWithoutItsPassword(t *testing.T) {
	if !enterOwnNetwork(t) {
		return
	}
	for _, column := range routeColumns[1:] { // the clients
		t.Run(column.name, func(t *testing.T) {
			team := newTeam(t, column.language, driverOf(t, column.language))
			t.Parallel()
			p := team.startProxy(team.plain, "ann:another")
			env := team.withProxies(far+":"+testrelay.FixedPort(t), `HTTPS_PROXY=http://CORP\ann:sesame#1@`+p.address)
			output, _ := team.reach(env, column.uses, false)
			if !strings.Contains(output, p.address) || login.MatchString(output) {
				t.Errorf("%s says: %s", column.name, output)
			}
		})
	}
}
