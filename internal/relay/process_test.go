package relay_test

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// runningRelay is a relay under relay.Run, with what stands for its signals.
type runningRelay struct {
	*fixture
	terminate, hurry func()
	reload           chan struct{}
	wait             func() error
}

func runRelay(t *testing.T, cfg config.Config) *runningRelay {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	hurry, done := make(chan struct{}), make(chan error, 1)
	r := &runningRelay{
		fixture: &fixture{log: &relaytest.LogBuffer{}}, terminate: cancel, reload: make(chan struct{}),
		hurry: sync.OnceFunc(func() { close(hurry) }), wait: sync.OnceValue(func() error { return <-done }),
	}
	out, in := io.Pipe()
	go func() {
		err := relay.Run(ctx, cfg, slog.New(slog.NewTextHandler(r.log, nil)), in, relay.Control{Hurry: hurry, Reload: r.reload})
		_ = in.CloseWithError(err)
		done <- err
	}()
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the relay did not start: %v", err)
	}
	r.addr, _, _ = strings.Cut(strings.TrimPrefix(line, "aep-relay listening on "), ",")
	t.Cleanup(func() {
		r.hurry()
		if err := r.wait(); err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	return r
}

func (r *runningRelay) awaitLog(t *testing.T, text string) {
	t.Helper()
	for end := time.Now().Add(patience); !strings.Contains(r.log.String(), text); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the log has no %q:\n%s", text, r.log.String())
		}
	}
}

// awaitProbe repeats a probe, as a load balancer sends it, until it gets the
// wanted answer. On a busy machine a relay can be unready for a moment.
func (f *fixture) awaitProbe(t *testing.T, method, path string, status int, body string) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		r := f.do(t, method, method+" "+path+" HTTP/1.1\r\nHost: balancer.example\r\n\r\n")
		if r.Status == status && strings.HasPrefix(string(r.Body), body) {
			return
		}
		if r.Status != 200 && r.Status != 503 || time.Now().After(end) {
			t.Fatalf("%s %s: %d %q, want %d %q", method, path, r.Status, r.Body, status, body)
		}
	}
}

func TestR17ProbesOnEverySurface(t *testing.T) {
	for _, surface := range []string{"aep", "aepws", "sync", "firehose"} {
		for _, token := range []string{"", testToken} {
			f := startRelay(t, map[string]string{"SLUICE_SURFACES": surface, "AEP_TOKEN": token})
			f.awaitProbe(t, "GET", "/readyz", 200, "ready\n")
			f.awaitProbe(t, "GET", "/healthz", 200, `{"ok":true`)
			f.awaitProbe(t, "HEAD", "/readyz", 200, "")
			f.awaitProbe(t, "HEAD", "/healthz", 200, "")
		}
	}
}

// An idle loop must not look hung when there is no admin listener.
func TestR17IdleRelayStaysReady(t *testing.T) {
	t.Parallel()
	f := startRelay(t, map[string]string{"SLUICE_LOOPS": "2"})
	if _, err := f.relay.Snapshot(t.Context()); err != nil { // each loop turns once
		t.Fatal(err)
	}
	f.awaitProbe(t, "GET", "/readyz", 200, "ready\n")
	time.Sleep(1100 * time.Millisecond) // longer than a loop may go without a turn
	f.awaitProbe(t, "GET", "/readyz", 200, "ready\n")
}

func TestR460ShutdownDelayServesWhileUnready(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte(testToken), 0o600); err != nil {
		t.Fatal(err)
	}
	r := runRelay(t, testConfig(t, map[string]string{"SLUICE_SHUTDOWN_DELAY": "10m", "AEP_TOKEN_FILE": tokens}))
	r.token = testToken
	r.terminate()
	r.awaitProbe(t, "GET", "/readyz", 503, "draining\n")
	r.awaitProbe(t, "GET", "/healthz", 200, `{"ok":true}`)
	s := r.stream(t, "", relaytest.StreamOptions{})
	r.post(t, relaytest.Event{Session: "s"}.JSON())
	s.event()
	r.reload <- struct{}{}
	r.awaitLog(t, "msg=reloaded")
	// The cleanup sends the second signal, which skips the rest of the delay.
}

func TestR460ShutdownDelayEnds(t *testing.T) {
	f := startRelay(t, map[string]string{"SLUICE_SHUTDOWN_DELAY": "200ms"})
	began := time.Now()
	if err := f.shutdown(); err != nil || time.Since(began) < 200*time.Millisecond {
		t.Errorf("shutdown took %v: %v", time.Since(began), err)
	}
}

func TestR13LogsThatOtherHostsCanConnect(t *testing.T) {
	for host, want := range map[string]int{"": 1, "0.0.0.0": 1, "127.0.0.1": 0, "localhost": 0} {
		r := runRelay(t, testConfig(t, map[string]string{"AEP_HOST": host, "AEP_TOKEN": testToken}))
		if got := strings.Count(r.log.String(), "reachable from other hosts on "+r.addr); got != want {
			t.Errorf("AEP_HOST=%s: %d lines, want %d:\n%s", host, got, want, r.log.String())
		}
	}
}

// In a rolling update the old relay still holds the admin port when the new one
// starts.
func TestAdminListenerStartsWhenItsPortIsReleased(t *testing.T) {
	t.Parallel()
	// No other test binds this address, so nobody takes the port in between.
	old, err := net.Listen("tcp", "127.0.87.88:0")
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	admin := &fixture{addr: old.Addr().String()}
	r := runRelay(t, testConfig(t, map[string]string{"SLUICE_ADMIN": admin.addr}))
	r.awaitLog(t, `msg="no admin listener"`)
	_ = old.Close()
	r.awaitLog(t, `msg="admin listener"`)
	if got := admin.get(t, "/livez").Status; got != 200 {
		t.Errorf("GET /livez: %d", got)
	}
}

func TestIdleTimeoutSetting(t *testing.T) {
	t.Parallel()
	f := startRelay(t, map[string]string{"SLUICE_IDLE_TIMEOUT": "1s"})
	c, err := net.Dial("tcp", f.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(endPatience)) // less than any default
	if _, err := io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(c); err != nil || !strings.HasPrefix(string(got), "HTTP/1.1 200") {
		t.Errorf("got %q, %v, want an answer and then the end", got, err)
	}
}

// watchedListener reports what the relay does with an inherited socket.
type watchedListener struct {
	net.Listener
	accepts chan error
}

func (l watchedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	l.accepts <- err
	return c, err
}

func TestR18LastAcceptedIsServed(t *testing.T) {
	ln, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	accepts := make(chan error, 2)
	cfg := testConfig(t, nil)
	cfg.Sockets = []net.Listener{watchedListener{ln, accepts}}
	r := runRelay(t, cfg)
	c, err := net.Dial("unix", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	<-accepts
	time.Sleep(20 * time.Millisecond) // to cover a connection that has reached its loop
	began := time.Now()
	r.terminate()
	<-accepts                         // the listener is closed
	time.Sleep(20 * time.Millisecond) // the request is still on its way
	_, _ = io.WriteString(c, "GET /healthz HTTP/1.0\r\n\r\n")
	got, err := io.ReadAll(c)
	// The relay waits a second, which a stalled machine may use up.
	if !strings.Contains(string(got), `{"ok":true`) && time.Since(began) < time.Second {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestMaxConnsOverDescriptorLimitNamesTheSetting(t *testing.T) {
	_, err := relay.New(testConfig(t, map[string]string{"SLUICE_MAX_CONNS": "2147483647"}), slog.New(slog.DiscardHandler), "test")
	if err == nil || !strings.Contains(err.Error(), "SLUICE_MAX_CONNS") {
		t.Errorf("got %v", err)
	}
}
