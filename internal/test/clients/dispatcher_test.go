package clients

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// undiciCopies are what a Node program may import. Each treats the global dispatcher in its own way.
var undiciCopies = nodetest.Packages{Names: []string{"undici6@npm:undici@6.29.1", "undici7@npm:undici@7.30.2", "undici8@npm:undici@8.14.1"}}

// undiciHost is the relay's name. Only the proxies and some dispatchers know it.
const undiciHost = "relay.test"

// undiciProgram is a Node program with a copy of undici, a relay, and a proxy in its environment.
type undiciProgram struct {
	*team
	env     []string
	tunnels *atomic.Int64 // that the proxy has opened
}

// forEachUndici runs a test with each of these copies. The copy "none" is Node's own.
func forEachUndici(t *testing.T, copies string, test func(t *testing.T, p *undiciProgram)) {
	t.Parallel()
	for name := range strings.FieldsSeq(copies) {
		t.Run("node/"+name, func(t *testing.T) {
			modules := undiciCopies.Modules(t)
			t.Parallel()
			p := &undiciProgram{team: newTeam(t, "node", []string{"node", "--import", "./testdata/dispatcher.mjs", "drivers/driver.mjs"})}
			ca := testcert.NewCA()
			ca.Issue(time.Now().AddDate(0, 1, 0), undiciHost).Write(p.home)
			caFile := filepath.Join(p.home, "ca.pem")
			must(t, os.WriteFile(caFile, ca.PEM, 0o600))
			p.start("SLUICE_TLS_CERT="+filepath.Join(p.home, "cert.pem"), "SLUICE_TLS_KEY="+filepath.Join(p.home, "key.pem"))

			var proxyURL string
			proxyURL, p.tunnels = startLoopbackTunnels(t)
			p.env = []string{"NODE_EXTRA_CA_CERTS=" + caFile, "NO_PROXY=", "no_proxy=", "http_proxy=" + proxyURL, "https_proxy=" + proxyURL}
			if name != "none" {
				p.env = append(p.env, "UNDICI="+filepath.Join(modules, name))
			}
			test(t, p)
		})
	}
}

// startLoopbackTunnels starts a proxy that leads each CONNECT to its port on loopback, and counts them.
func startLoopbackTunnels(t *testing.T) (string, *atomic.Int64) {
	count := new(atomic.Int64)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		count.Add(1)
		target, err := net.Dial("tcp", "127.0.0.1:"+r.URL.Port())
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer target.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(client, target)
			_ = client.Close()
		}()
		_, _ = io.Copy(target, client)
	}))
	t.Cleanup(server.Close)
	return server.URL, count
}

// run connects the program to an address on loopback, under the name undiciHost.
func (p *undiciProgram) run(address string, env ...string) *driver {
	p.t.Helper()
	u, err := url.Parse(address)
	must(p.t, err)
	u.Host = net.JoinHostPort(undiciHost, u.Port())
	d := p.driver(append(env, p.env...)...)
	d.do("connect", object{"url": u.String(), "token": machine.operator})
	return d
}

// work uses a socket and a request.
func (p *undiciProgram) work(address string, env ...string) {
	p.t.Helper()
	d := p.run(address, env...)
	d.emit("s", "session.started")
	d.do("flush", nil)
	d.do("sessions", nil)
	d.do("close", nil)
}

func (p *undiciProgram) wantNoTunnels() {
	p.t.Helper()
	if n := p.tunnels.Load(); n > 0 {
		p.t.Errorf("the environment's proxy has got %d requests", n)
	}
}

// Covers R4100.
func TestNodeUsesTheProxyWithAnyUndici(t *testing.T) {
	forEachUndici(t, "none undici6 undici7 undici8", func(_ *testing.T, p *undiciProgram) {
		p.work(p.url)
		p.work("http://"+p.plain, "SLUICE_PLAIN_PROXY=1")
	})
}

// Covers R4101.
func TestNodeDeclinesAGatewaysHTTP2(t *testing.T) {
	forEachUndici(t, "none undici7 undici8", func(t *testing.T, p *undiciProgram) {
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: p.plain})
		gateway := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.ProtoMajor != 1 {
				t.Errorf("%s comes over %s", r.URL.Path, r.Proto)
			}
			proxy.ServeHTTP(w, r)
		}))
		pair, err := tls.LoadX509KeyPair(filepath.Join(p.home, "cert.pem"), filepath.Join(p.home, "key.pem"))
		must(t, err)
		gateway.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2", "http/1.1"}}
		gateway.EnableHTTP2 = true
		gateway.StartTLS()
		t.Cleanup(gateway.Close)

		p.work(gateway.URL)
		p.work(gateway.URL, "NODE_USE_ENV_PROXY=1", "NODE_NO_WARNINGS=1")
		if strings.HasSuffix(t.Name(), "none") {
			return
		}
		own, _ := startLoopbackTunnels(t)
		p.work(gateway.URL, "DISPATCHER=proxied", "OWN_PROXY="+own)
		p.env = append(p.env, "https_proxy=")
		p.work(gateway.URL, "DISPATCHER=knowing")
		p.work(gateway.URL, "DISPATCHER=knowing", "INSTALL=1")
	})
}

// Covers R4453.
func TestNodeReachesAPlainRelayDirectlyThroughTheProgramsDispatcher(t *testing.T) {
	forEachUndici(t, "undici7 undici8", func(_ *testing.T, p *undiciProgram) {
		p.work("http://"+p.plain, "DISPATCHER=knowing")
		p.work("http://"+p.plain, "DISPATCHER=environment")
		p.wantNoTunnels()
	})
}

// Covers R4101.
func TestNodeLeavesTheWayToTheProgramsProxyAgent(t *testing.T) {
	forEachUndici(t, "undici7 undici8", func(t *testing.T, p *undiciProgram) {
		own, _ := startLoopbackTunnels(t)
		p.work(p.url, "DISPATCHER=proxied", "OWN_PROXY="+own)
		p.wantNoTunnels()
	})
}

// Covers R4101. Node ignores a global dispatcher that an undici before 7.27 has set.
func TestNodesTunnelHasTheTLSSettingsOfTheProgramsAgent(t *testing.T) {
	forEachUndici(t, "undici7 undici8", func(t *testing.T, p *undiciProgram) {
		p.work(p.url, "DISPATCHER=knowing")
		d := p.run(p.url, "DISPATCHER=distrustful")
		d.begin("sessions", nil)
		d.awaitProblem("unreachable")
		if p.tunnels.Load() == 0 {
			t.Error("the client has not used the proxy")
		}
	})
}
