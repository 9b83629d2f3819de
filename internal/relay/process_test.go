package relay_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R17.
func TestProbesOnEverySurface(t *testing.T) {
	for _, surface := range []string{"aep", "aepws", "sync", "firehose"} {
		for _, token := range []string{"", fixture.Token} {
			f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": surface, "AEP_TOKEN": token})
			f.AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
			f.AwaitProbe(t, "GET", "/healthz", 200, `{"ok":true`)
			f.AwaitProbe(t, "HEAD", "/readyz", 200, "")
			f.AwaitProbe(t, "HEAD", "/healthz", 200, "")
		}
	}
}

// An idle loop must not look hung when there is no admin listener.
// Covers R17.
func TestIdleRelayStaysReady(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_LOOPS": "2"})
	if _, err := f.Server.Monitor().Snapshot(t.Context()); err != nil { // each loop turns once
		t.Fatal(err)
	}
	f.AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
	time.Sleep(1100 * time.Millisecond) // longer than a loop may go without a turn
	f.AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
}

// Covers R460.
func TestShutdownDelayServesWhileUnready(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte(fixture.Token), 0o600); err != nil {
		t.Fatal(err)
	}
	r := fixture.Run(t, fixture.Config(t, map[string]string{"SLUICE_SHUTDOWN_DELAY": "10m", "AEP_TOKEN_FILE": tokens}))
	r.Token = fixture.Token
	r.Terminate()
	r.AwaitProbe(t, "GET", "/readyz", 503, "draining\n")
	r.AwaitProbe(t, "GET", "/healthz", 200, `{"ok":true}`)
	s := r.Stream(t, "", relaytest.StreamOptions{})
	r.Post(t, relaytest.Event{Session: "s"}.JSON())
	s.Event()
	r.Reload <- struct{}{}
	r.AwaitLog(t, "msg=reloaded")
	// The cleanup sends the second signal, which skips the rest of the delay.
}

// Covers R460.
func TestShutdownDelayEnds(t *testing.T) {
	f := fixture.Start(t, map[string]string{"SLUICE_SHUTDOWN_DELAY": "200ms"})
	began := time.Now()
	if err := f.Shutdown(); err != nil || time.Since(began) < 200*time.Millisecond {
		t.Errorf("shutdown took %v: %v", time.Since(began), err)
	}
}

// Covers R13.
func TestLogsThatOtherHostsCanConnect(t *testing.T) {
	for host, want := range map[string]int{"": 1, "0.0.0.0": 1, "127.0.0.1": 0, "localhost": 0} {
		r := fixture.Run(t, fixture.Config(t, map[string]string{"AEP_HOST": host, "AEP_TOKEN": fixture.Token}))
		if got := strings.Count(r.Log.String(), "reachable from other hosts on "+r.Addr); got != want {
			t.Errorf("AEP_HOST=%s: %d lines, want %d:\n%s", host, got, want, r.Log.String())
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
	admin := &fixture.Relay{Addr: old.Addr().String()}
	r := fixture.Run(t, fixture.Config(t, map[string]string{"SLUICE_ADMIN": admin.Addr}))
	r.AwaitLog(t, `msg="no admin listener"`)
	_ = old.Close()
	r.AwaitLog(t, `msg="admin listener"`)
	if got := admin.Get(t, "/livez").Status; got != 200 {
		t.Errorf("GET /livez: %d", got)
	}
}

// It is not parallel, because it replaces the resolver.
func TestAdminLookupDelaysNoReloadOrStop(t *testing.T) {
	for _, hangsAtStart := range []bool{true, false} {
		var hangs atomic.Bool
		hangs.Store(hangsAtStart)
		asked, done := make(chan struct{}), make(chan struct{})
		noteAsked := sync.OnceFunc(func() { close(asked) })
		usual := net.DefaultResolver
		net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
			if hangs.Load() {
				noteAsked()
				<-done
			}
			return nil, errors.New("no name server")
		}}
		restore := sync.OnceFunc(func() {
			close(done)
			net.DefaultResolver = usual
		})
		defer restore()

		tokens := filepath.Join(t.TempDir(), "tokens")
		fixture.NoError(t, os.WriteFile(tokens, []byte(fixture.Token), 0o600))
		r := fixture.Run(t, fixture.Config(t, map[string]string{"SLUICE_ADMIN": "vpn.sluice.test:0", "AEP_TOKEN_FILE": tokens}))
		r.AwaitLog(t, "retrying=true")
		hangs.Store(true)
		<-asked
		r.Reload <- struct{}{}
		r.AwaitLog(t, "msg=reloaded")
		r.Terminate()
		fixture.NoError(t, r.Wait())
		restore()
	}
}

func TestIdleTimeoutSetting(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_IDLE_TIMEOUT": "1s"})
	c, err := net.Dial("tcp", f.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(fixture.EndPatience)) // less than any default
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

// Covers R18.
func TestLastAcceptedIsServed(t *testing.T) {
	ln, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	accepts := make(chan error, 2)
	cfg := fixture.Config(t, nil)
	cfg.Sockets = []net.Listener{watchedListener{ln, accepts}}
	r := fixture.Run(t, cfg)
	c, err := net.Dial("unix", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	<-accepts
	time.Sleep(20 * time.Millisecond) // to cover a connection that has reached its loop
	began := time.Now()
	r.Terminate()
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
	_, err := relay.New(fixture.Config(t, map[string]string{"SLUICE_MAX_CONNS": "2147483647"}), slog.New(slog.DiscardHandler), "test")
	if err == nil || !strings.Contains(err.Error(), "SLUICE_MAX_CONNS") {
		t.Errorf("got %v", err)
	}
}
