package edge

import (
	"crypto/tls"
	"crypto/x509"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/pebble"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	quarter = 90 * 86400 // seconds
	expiry  = "sluice_tls_certificate_expiry_timestamp_seconds"
)

// usingPebble returns the settings of a relay that uses the authority.
func usingPebble(p *pebble.Authority, names, data string, more ...string) map[string]string {
	return environment(append([]string{
		"SLUICE_DOMAIN=" + names, "SLUICE_ACME_DIRECTORY=" + p.Directory, "SLUICE_CA_FILE=" + p.CAFile,
		"SLUICE_TLS_PORT=" + p.RelayPort, "SLUICE_DATA=" + data, "AEP_TOKEN=" + fixture.Token,
	}, more...)...)
}

// expecting verifies that the relay has the authority's certificate for name.
func expecting(roots *x509.CertPool, name string) *tls.Config {
	return &tls.Config{RootCAs: roots, ServerName: name}
}

func (r *rig) awaitServedBy(config *tls.Config) (leaf *x509.Certificate) {
	r.t.Helper()
	poll.Until(r.t, "a certificate", func() bool { return r.metric(expiry, config.ServerName) > 0 })
	leaf, err := r.served(config)
	fixture.NoError(r.t, err)
	return leaf
}

func (r *rig) awaitLog(text string) {
	r.t.Helper()
	(&fixture.Running{Relay: r.Relay}).AwaitLog(r.t, text)
}

// Covers R965, R966 and R967.
func TestACMEObtainsAndReuses(t *testing.T) {
	t.Parallel()
	p, data := pebble.New(t), t.TempDir()
	roots := p.Start(quarter)
	r := startWith(t, usingPebble(p, "a.sluice.test,B.sluice.test", data))
	first := r.awaitServedBy(expecting(roots, "a.sluice.test"))
	second := r.awaitServedBy(expecting(roots, "b.sluice.test"))
	if r.metric("sluice_tls_handshakes_total", "completed") <= 2 {
		t.Errorf("the authority has made no handshake:\n%s", p.Log.String())
	}
	for _, name := range []string{"", "other.sluice.test"} {
		if leaf, err := r.served(&tls.Config{ServerName: name, InsecureSkipVerify: true}); err != nil || !leaf.Equal(first) {
			t.Errorf("the server name %q does not get the first certificate: %v", name, err)
		}
		if _, err := r.served(&tls.Config{ServerName: name, InsecureSkipVerify: true, NextProtos: []string{"acme-tls/1"}}); err == nil {
			t.Errorf("the server name %q gets a challenge", name)
		}
	}
	fixture.NoError(t, r.Shutdown())
	files := 0
	fixture.NoError(t, filepath.WalkDir(filepath.Join(data, "acme"), func(path string, _ fs.DirEntry, _ error) error {
		info, err := os.Stat(path)
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		if err == nil && !info.IsDir() {
			files++
		}
		return err
	}))
	if files != 5 {
		t.Errorf("%d files, want the account, and a certificate and a state for each name", files)
	}

	r = startWith(t, usingPebble(p, "a.sluice.test,b.sluice.test", data))
	if leaf, err := r.served(expecting(roots, "b.sluice.test")); err != nil || !leaf.Equal(second) {
		t.Errorf("the first handshake after a restart does not get the stored certificate: %v", err)
	}
	fixture.NoError(t, r.Shutdown())
	if p.Orders() != 2 {
		t.Errorf("%d orders, want one for each name", p.Orders())
	}

	other := pebble.New(t)
	r = startWith(t, usingPebble(other, "a.sluice.test", data))
	if _, err := r.served(expecting(roots, "a.sluice.test")); err == nil {
		t.Error("the certificate of another directory URL is served")
	}
}

// Covers R965.
func TestACMEWaitsForTheAuthority(t *testing.T) {
	t.Parallel()
	p := pebble.New(t)
	r := startWith(t, usingPebble(p, "a.sluice.test", t.TempDir()))
	r.awaitLog("connection refused")
	if _, err := r.served(&tls.Config{ServerName: "a.sluice.test", InsecureSkipVerify: true}); err == nil || relaytest.IsTimeout(err) {
		t.Errorf("a handshake without a certificate: %v", err)
	}
	r.AwaitProbe(t, "GET", "/readyz", 200, "ready") // or a balancer would keep the authority out
	r.awaitServedBy(expecting(p.Start(quarter), "a.sluice.test"))
}

// Covers R965.
func TestACMESaysWhyValidationFails(t *testing.T) {
	t.Parallel()
	p := pebble.New(t)
	p.Start(quarter)
	r := startWith(t, usingPebble(p, "a.sluice.test", t.TempDir(), "SLUICE_TLS_PORT=0"))
	r.awaitLog("retry_in=1m0s")
	if log := r.Log.String(); !strings.Contains(log, "the authority says") || !strings.Contains(log, ":"+p.RelayPort) {
		t.Errorf("the log does not name the port that the authority tried:\n%s", log)
	}
}

// Covers R965.
func TestACMERenewsWithoutADisconnect(t *testing.T) {
	t.Parallel()
	p := pebble.New(t)
	roots := p.Start(9)
	r := startWith(t, usingPebble(p, "a.sluice.test", t.TempDir()))
	poll.Until(t, "a certificate", func() bool { return r.metric(expiry, "") > 0 })
	// On a busy machine, so short a certificate may expire before it is checked.
	config := &tls.Config{RootCAs: roots, ServerName: "a.sluice.test", InsecureSkipVerify: true}
	c := r.dial(link{})
	state, err := c.StartTLS(config)
	fixture.NoError(t, err)
	s, err := c.OpenStream(r.Addr, "/stream", relaytest.StreamOptions{Token: r.Token})
	fixture.NoError(t, err)

	first := state.PeerCertificates[0].NotAfter
	poll.Until(t, "a renewal", func() bool { return r.metric(expiry, "") > float64(first.Unix()) })
	p.Stop()
	r.awaitLog("cannot renew the certificate")
	if leaf, err := r.served(config); err != nil || !leaf.NotAfter.After(first) {
		t.Errorf("the renewed certificate is not served: %v", err)
	}
	r.Post(t, relaytest.Event{Session: "s"}.JSON())
	r.wantEvents(s, 0, 1)
}

// The relay's handshakes share a worker, which an order must never occupy.
// Covers R965.
func TestSilentAuthorityBlocksNoHandshake(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	fixture.NoError(t, err)
	defer silent.Close()
	r := startWith(t, environment("SLUICE_DOMAIN=a.sluice.test", "SLUICE_ACME_DIRECTORY=https://"+silent.Addr().String(),
		"SLUICE_TLS_PORT=0", "AEP_TOKEN="+fixture.Token))
	order, err := silent.Accept()
	fixture.NoError(t, err)
	defer order.Close()
	for _, protos := range [][]string{nil, {"acme-tls/1"}} {
		_, err := r.served(&tls.Config{ServerName: "a.sluice.test", NextProtos: protos})
		if err == nil || !strings.Contains(err.Error(), "remote error") {
			t.Errorf("ALPN %q: %v, want an alert", protos, err)
		}
	}
	if log := r.Log.String(); strings.Contains(log, "cannot obtain") {
		t.Errorf("the handshakes waited for the order to fail:\n%s", log)
	}
}

// writerFunc is an io.Writer that passes its text to a function.
type writerFunc func(text string)

func (f writerFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

// An attempt stores its state as it ends. A slow log stands for a slow disk.
// Covers R967.
func TestShutdownWaitsForAnAttemptThatIsEnding(t *testing.T) {
	var r *relay.Relay
	failing, ended := make(chan struct{}), make(chan struct{})
	log := writerFunc(func(line string) {
		if strings.Contains(line, "cannot obtain") {
			close(failing)
			<-r.Failed() // the server has stopped
			time.Sleep(100 * time.Millisecond)
			close(ended)
		}
	})
	cfg := fixture.Config(t, environment("SLUICE_DOMAIN=a.sluice.test", "SLUICE_ACME_DIRECTORY=https://"+relaytest.RefusingAddr(t),
		"SLUICE_TLS_PORT=0", "AEP_TOKEN="+fixture.Token))
	r, err := relay.New(cfg, slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})), "test")
	fixture.NoError(t, err)
	fixture.NoError(t, r.Start())
	<-failing
	fixture.NoError(t, r.Shutdown(t.Context()))
	select {
	case <-ended:
	default:
		t.Error("the shutdown has returned before the attempt")
	}
}

// Covers R964.
func TestDomainNeedsTheDataDirectory(t *testing.T) {
	file, _ := issue(1).Write(t.TempDir())
	cfg := fixture.Config(t, environment("SLUICE_DOMAIN=a.sluice.test", "SLUICE_ACME_DIRECTORY=https://"+relaytest.RefusingAddr(t),
		"SLUICE_TLS_PORT=0", "AEP_TOKEN="+fixture.Token, "SLUICE_DATA="+file))
	if _, err := relay.New(cfg, slog.New(slog.DiscardHandler), "test"); err == nil || !strings.Contains(err.Error(), "SLUICE_DATA") {
		t.Errorf("got %v", err)
	}
}
