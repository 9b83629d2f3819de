package edge

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R960 and W39.
func TestEverySurfaceOnBothListeners(t *testing.T) {
	env := withFiles(t.TempDir(), "SLUICE_SURFACES=aep,aepws,sync,firehose", "AEP_TOKEN="+fixture.Token, "AEPWS_TOKEN="+fixture.Token)
	for name, value := range fixture.FirehoseEnv() {
		if env[name] == "" {
			env[name] = value
		}
	}
	r := startWith(t, env)
	s := r.stream(link{}, "")
	r.Post(t, relaytest.Event{Session: "s"}.JSON())
	r.wantEvents(s, 0, 1)

	firehose := r.upgrade(link{}, fixture.FirehosePath+"?cursor=0")
	r.PublishFrame(t, 1)
	if m, err := firehose.Next(poll.Patience); err != nil || m.Opcode != relaytest.OpBinary {
		t.Errorf("firehose: %+v, %v", m, err)
	}
	aepws := r.upgrade(link{}, "/aep", "Sec-WebSocket-Protocol: aep-0.1")
	if got := aepws.Response.Header.Get("Sec-WebSocket-Protocol"); got != "aep-0.1" {
		t.Errorf("aepws: the subprotocol is %q", got)
	}
	push := r.Request("POST", "/v1/events", fixture.OwnerAuth, "Content-Length: "+strconv.Itoa(len(fixture.PushBody))) + fixture.PushBody
	if got := r.ask(link{}, push); got.Status != 200 {
		t.Errorf("sync: %d %s", got.Status, got.Body)
	}
	r.awaitMetric("sluice_tls_handshakes_total", "completed", 4) // R969

	_, port, _ := net.SplitHostPort(r.tlsAddr)
	if page := r.Get(t, "/about").Body; !strings.Contains(string(page), "HTTPS is served on port "+port) {
		t.Errorf("R62: the home page does not name the port:\n%s", page)
	}
}

// Covers R962.
func TestSaysWhereItListens(t *testing.T) {
	f := func(stdout, log string, settings ...string) {
		t.Helper()
		r := fixture.Launch(t, fixture.Config(t, withFiles(t.TempDir(), settings...)))
		r.AwaitStdout(t)
		r.Terminate()
		fixture.NoError(t, r.Wait())
		port := regexp.MustCompile(`:\d+\b`)
		if got := port.ReplaceAllString(r.Stdout.String(), ":N"); got != stdout {
			t.Errorf("%q: stdout is %q, want %q", settings, got, stdout)
		}
		reachable := regexp.MustCompile(`reachable from other hosts on ([^"]*)`).FindAllStringSubmatch(r.Log.String(), -1)
		var got []string
		for _, m := range reachable {
			got = append(got, port.ReplaceAllString(m[1], ":N"))
		}
		if strings.Join(got, " | ") != log {
			t.Errorf("%q: the log says %q, want %q", settings, got, log)
		}
	}
	const plain, secure, token = "aep-relay listening on ", "\naep-relay listening with TLS on ", "AEP_TOKEN=" + fixture.Token
	f(plain+"127.0.0.1:N, auth OFF (watch-only: no commands)"+secure+"127.0.0.1:N\n", "", "AEP_HOST=")
	f(plain+"127.0.0.1:N, auth on"+secure+":N\n", ":N (all interfaces) with TLS", "AEP_HOST=", token)
	f(plain+":N, auth on"+secure+"127.0.0.1:N\n", ":N (all interfaces) without TLS; to allow only TLS, unset AEP_HOST",
		"AEP_HOST=0.0.0.0", "SLUICE_TLS_HOST=127.0.0.1", token)
}

func TestPlainHTTPOnTheTLSPort(t *testing.T) {
	r := start(t)
	c := r.dial(link{})
	fixture.NoError(t, c.SendString(r.Request("GET", "/healthz")))
	if got := r.answer(c); got.Status != 400 || !strings.Contains(strings.ToLower(string(got.Body)), "https") {
		t.Errorf("got %d %q", got.Status, got.Body)
	}
	fixture.NoError(t, c.AwaitEOF(poll.Patience))
	r.awaitMetric("sluice_tls_handshakes_total", "plain", 1)
}

// Covers R963 and R969.
func TestReloadKeepsConnections(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	r := startWith(t, withFiles(dir))
	s, w := r.stream(link{}, ""), r.socket(link{})
	w.Subscribe(`{"type":"subscribe","id":"all"}`)

	next := issue(200)
	next.Write(dir)
	r.awaitMetric("sluice_tls_certificate_expiry_timestamp_seconds", "localhost", float64(next.TLS().Leaf.NotAfter.Unix()))
	if leaf, err := r.served(trusting()); err != nil || !leaf.Equal(next.TLS().Leaf) {
		t.Errorf("a new client does not get the new certificate: %v", err)
	}
	r.Post(t, relaytest.Event{Session: "s"}.JSON())
	r.wantEvents(s, 0, 1)
	r.wantSeq(w.Text(), 0)
}

// Covers R963.
func TestSignalReloadsAndKeepsTheOldOnFailure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	fixture.NoError(t, err)
	cfg := fixture.Config(t, withFiles(dir))
	cfg.TLS.Sockets = []net.Listener{ln}
	running := fixture.Run(t, cfg)
	r := &rig{running.Relay, t, ln.Addr().String()}
	wantDays := func(days int) {
		t.Helper()
		leaf, err := r.served(trusting())
		fixture.NoError(t, err)
		if left := time.Until(leaf.NotAfter).Hours() / 24; left < float64(days-1) || left > float64(days+1) {
			t.Errorf("the certificate has %.0f days left, want %d", left, days)
		}
	}
	next := issue(200)
	fixture.NoError(t, os.WriteFile(filepath.Join(dir, "cert.pem"), next.CertPEM, 0o600))
	running.Reload <- struct{}{}
	running.AwaitLog(t, "keeping the previous certificate")
	wantDays(90)
	next.Write(dir)
	running.Reload <- struct{}{}
	running.AwaitLog(t, "kind=certificate cause=SIGHUP")
	wantDays(200)
}
