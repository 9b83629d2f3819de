package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

const (
	password = "word-of-the-relay"
	// account has comments that a test can replace with limits and permissions.
	account = "accounts {A {jetstream: enabled\n#limits\nusers: [{user: u, password: " + password + "\n#permissions\n}]}}"
)

// openAsUser opens a rig as the account's user, and keeps its log.
func openAsUser(t *testing.T, cfg Config) (rig, *relaytest.LogBuffer) {
	t.Helper()
	log := new(relaytest.LogBuffer)
	cfg.User, cfg.Password = "u", password
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	return openRig(t, cfg), log
}

func awaitLine(t *testing.T, log *relaytest.LogBuffer, text string) {
	t.Helper()
	if !poll.Within(poll.Patience, func() bool { return strings.Contains(log.String(), text) }) {
		t.Fatalf("the log lacks %q:\n%s", text, log)
	}
}

// provokeClose lowers max_payload, and exceeds it.
func (r rig) provokeClose(c *natstest.Cluster) {
	r.t.Helper()
	old := r.conn.client()
	c.Reload("max_payload: 1MB", "max_payload: 8KB")
	if err := old.Publish("nobody", make([]byte, 9<<10)); err != nil {
		r.t.Fatal(err)
	}
	poll.Until(r.t, "the client has closed", old.IsClosed)
}

// Covers R4736 and R4738.
func TestAClosedClientIsReplaced(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1, account, "max_payload: 1MB")
	r, log := openAsUser(t, testConfig(c))
	rd := r.follow(0)
	r.add("before")
	rd.expect("before")
	if _, err := r.Settle(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	r.provokeClose(c)
	r.add("after")
	rd.expect("before", "after")
	if !r.Interrupted() || r.conn.reconnects() != 1 || r.PartBytes() != 7<<10 {
		t.Errorf("interrupted: %t, reconnects: %d, bytes in a part: %d", r.Interrupted(), r.conn.reconnects(), r.PartBytes())
	}
	if _, err := r.Nodes().Ask(r.nodes.id, nil); err != nil {
		t.Errorf("the new client gets no requests: %v", err)
	}
	awaitLine(t, log, `"disconnected from NATS" error="nats: Maximum Payload Violation"`)

	c.Reload("max_payload: 8KB", "max_payload: 1MB")
	poll.Until(t, "the node has the larger limit", func() bool { return r.PartBytes() == maxPartBytes })
}

// Covers R815 and R4736.
func TestANewClientNoticesAnotherStream(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1, account, "max_payload: 1MB")
	r, _ := openAsUser(t, testConfig(c))
	rd := r.follow(0)
	r.add("old")
	rd.expect("old")
	r.provokeClose(c)
	server := c.Servers[0]
	server.Kill()
	if err := os.RemoveAll(server.Dir); err != nil {
		t.Fatal(err)
	}
	server.Start()
	rd.expectEnd(history.ErrReplaced)
}

// writeCertificate returns the setting for a server with that name, and the authority's file.
func writeCertificate(t *testing.T, dir, name string) (setting, caFile string) {
	ca := testcert.NewCA()
	cert, key := ca.Issue(time.Now().Add(time.Hour), name).Write(dir)
	caFile = filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, ca.PEM, 0o600); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("tls {cert_file: %q, key_file: %q}", cert, key), caFile
}

// The servers name each other by IP addresses, which their certificate lacks.
//
// Covers R4736.
func TestANewClientKnowsTheServersThatWereNotListed(t *testing.T) {
	t.Parallel()
	withTLS, caFile := writeCertificate(t, t.TempDir(), "localhost")
	c := natstest.Start(t, 3, account, withTLS)
	cfg := testConfig(c)
	cfg.URL = "tls://" + strings.Replace(c.Servers[0].Addr, "127.0.0.1", "localhost", 1)
	cfg.CAFile = caFile
	r, _ := openAsUser(t, cfg)
	poll.Until(t, "it has heard of the others", func() bool { return len(r.conn.client().Servers()) == 1+3 })
	c.Servers[0].Kill()
	c.Servers = c.Servers[1:]
	r.add("on another server")
	old := r.conn.client()
	old.Close()
	r.conn.signalTrouble()
	poll.Until(t, "a new client", func() bool { return r.conn.client() != old })
	r.add("still")

	// That client expects one name of every server, so it must not reconnect by itself.
	old = r.conn.client()
	_ = old.ForceReconnect()
	poll.Until(t, "a third client", func() bool { return r.conn.client() != old })
	r.add("and still")
}

// Covers R4738.
func TestARefusedCommitMakesANodeAskForALargerPayload(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1, "max_payload: 1024")
	r := openRig(t, testConfig(c))
	r.follow(0)
	c.Reload("max_payload: 1024", "max_payload: 1MB")
	r.add(strings.Repeat("x", 2000))
}

// An export receives nothing while its reader pauses, and has nobody to replace its client.
func TestAnIdleSourceOutlastsRestarts(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1)
	openRig(t, testConfig(c)).Close()
	opened, err := OpenSource(t.Context(), testConfig(c))
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	conn := opened.(source).conn
	for range 3 {
		before := conn.reconnects()
		c.Servers[0].Kill()
		c.Servers[0].Start()
		poll.Until(t, "a reconnect", func() bool { return conn.reconnects() > before && conn.client().IsConnected() })
	}
}

func TestFollowEndsWithItsContextWhileNATSIsDown(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1)
	r := openRig(t, testConfig(c))
	c.Servers[0].Kill()
	poll.Until(t, "the node has noticed", r.conn.client().IsReconnecting)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var hasEnded atomic.Bool
	go func() {
		_ = r.Follow(ctx, 0, nil)
		hasEnded.Store(true)
	}()
	poll.Until(t, "Follow has returned", hasEnded.Load)
}

// Covers R4738.
func TestADeniedSubscriptionReturnsWithItsPermission(t *testing.T) {
	t.Parallel()
	for _, subject := range []string{"sluice.sluice.live", "sluice.sluice.node.*", "sluice.sluice.leave", "_INBOX.*.*"} {
		t.Run(subject, func(t *testing.T) {
			c := natstest.Start(t, 1, account)
			r, log := openAsUser(t, testConfig(c))
			r.follow(0).expect()
			denial := fmt.Sprintf("permissions: {subscribe: {deny: %q}}", subject)
			c.Reload("#permissions", denial)
			poll.Until(t, "the denial shows", r.LacksSubscriptions)
			poll.Until(t, "three rechecks", func() bool { return strings.Count(c.Servers[0].Log(), "Subscription Violation") >= 3 })
			if n := strings.Count(log.String(), "NATS refuses a subscription"); n != 1 || r.conn.reconnects() != 0 {
				t.Errorf("%d reconnects, and %d warnings:\n%s", r.conn.reconnects(), n, log)
			}
			c.Reload(denial, "")
			poll.Until(t, "the subscription is back", func() bool { return !r.LacksSubscriptions() })
			r.add("stored")
			poll.NoError(t, func() error {
				_, err := r.Nodes().Ask(r.nodes.id, nil)
				return err
			})
		})
	}
}

// Five subscriptions last, and a heartbeat needs one for its answer.
//
// Covers R4738.
func TestALimitOnSubscriptionsRisesToJustEnough(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1, account)
	cfg := testConfig(c)
	cfg.Heartbeat = time.Hour // so that no answer takes the room
	r, _ := openAsUser(t, cfg)
	rd := r.follow(0)
	rd.expect()
	c.Reload("#limits", "limits: {max_subscriptions: 3}")
	poll.Until(t, "the refusal shows", r.LacksSubscriptions)
	c.Reload("max_subscriptions: 3", "max_subscriptions: 6")
	poll.Until(t, "all subscriptions are back", func() bool { return !r.LacksSubscriptions() })
	r.add("live")
	rd.expect("live") // without heartbeats, it would never be fetched
	if _, err := r.Nodes().Ask(r.nodes.id, nil); err != nil {
		t.Error(err)
	}
}

// Covers R4737.
func TestTheLogNamesWhyAReconnectFails(t *testing.T) {
	t.Parallel()
	f := func(cause string, c *natstest.Cluster, cfg Config, spoil func(*natstest.Server)) {
		t.Helper()
		r, log := openAsUser(t, cfg)
		spoil(c.Servers[0])
		_ = r.conn.client().ForceReconnect()
		awaitLine(t, log, cause)
		if text := log.String(); strings.Contains(text, password) || strings.Contains(text, "<nil>") {
			t.Errorf("the log has the password, or no cause:\n%s", text)
		}
	}
	c := natstest.Start(t, 1, account)
	f("authorization violation", c, testConfig(c), func(s *natstest.Server) { s.Reload(password, "another") })

	c = natstest.Start(t, 1, account, "max_control_line: 4096")
	f(`trying again" error="nats: maximum control line`, c, testConfig(c), func(s *natstest.Server) { s.Reload("line: 4096", "line: 48") })

	dir := t.TempDir()
	withTLS, caFile := writeCertificate(t, dir, "127.0.0.1")
	c = natstest.Start(t, 1, account, "max_connections: 100", withTLS)
	cfg := testConfig(c)
	cfg.CAFile = caFile
	f("before the TLS handshake: maximum connections", c, cfg, func(s *natstest.Server) { s.Reload("max_connections: 100", "max_connections: -1") })
	c.Reload("max_connections: -1", "max_connections: 100")
	f("unknown authority", c, cfg, func(s *natstest.Server) {
		writeCertificate(t, dir, "127.0.0.1")
		s.Reload("#limits", "")
	})
}

// Covers R4737.
func TestTheWaitStaysShortWhileNATSRefusesHandshakes(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1, account)
	r, log := openAsUser(t, testConfig(c))
	r.follow(0).expect()
	c.Reload(password, "another")
	awaitLine(t, log, "cannot reconnect to NATS")
	for range 10 {
		if wait := r.conn.backoff.next(); wait > 2*time.Second {
			t.Fatalf("it would wait for %v", wait)
		}
	}
	c.Reload("another", password)
	r.add("stored")
}

// startCloser starts a server that completes each handshake, says its last words and disconnects.
func startCloser(t *testing.T, lastWords string, connections *atomic.Int64) (url string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			connections.Add(1)
			io.WriteString(conn, `INFO {"max_payload":1024,"headers":true}`+"\r\n")
			for lines := bufio.NewScanner(conn); lines.Scan() && lines.Text() != "PING"; {
			}
			io.WriteString(conn, "PONG\r\n"+lastWords)
			conn.(*net.TCPConn).CloseWrite()
			go func() {
				io.Copy(io.Discard, conn)
				conn.Close()
			}()
		}
	}()
	return "nats://" + listener.Addr().String()
}

// With two servers, a client of nats.go would go from one to the other without any pause.
//
// Covers R4737.
func TestTheWaitGrowsWhileNATSClosesNewConnections(t *testing.T) {
	t.Parallel()
	for name, lastWords := range map[string]string{"with an error": "-ERR 'Something New'\r\n", "without one": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var connections atomic.Int64
			url := startCloser(t, lastWords, &connections) + "," + startCloser(t, lastWords, &connections)
			c, err := connect(Config{URL: url}.withDefaults(), new(netLink))
			if err != nil {
				t.Fatal(err)
			}
			defer c.close()
			c.keepWorking()
			poll.Until(t, "a long wait", func() bool {
				c.backoff.mu.Lock()
				defer c.backoff.mu.Unlock()
				return c.backoff.wait >= 8*minReconnectWait
			})
			if n := connections.Load(); n > 40 {
				t.Errorf("%d connections before the fourth wait", n)
			}
		})
	}
}

// Covers R812 and R862.
func TestAppendLearnsTheStreamsMessageSize(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.edit(func(c *jetstream.StreamConfig) { c.MaxMsgSize = 4 << 10 })
	long, short := history.Group{Data: make([]byte, 5<<10)}, history.Group{Data: []byte("short")}
	for i, parts := range [][]history.Group{{long}, {short, long, short}} {
		if _, err := r.Append(t.Context(), fmt.Sprint(i), parts); !errors.Is(err, history.ErrLongPart) || r.PartBytes() != 3<<10 {
			t.Errorf("%d parts: %v, and then %d bytes in a part", len(parts), err, r.PartBytes())
		}
	}
	r.add(strings.Repeat("x", 3<<10+500)) // the headers take less than their room
}

// Covers R811.
func TestOnlyAnOldServerGetsTheAdviceToUpgrade(t *testing.T) {
	t.Parallel()
	f := func(cfg Config, cause string, wantAdvice bool) {
		t.Helper()
		_, err := Open(t.Context(), cfg)
		if text := fmt.Sprint(err); !strings.Contains(text, cause) || strings.Contains(text, minimumVersion) != wantAdvice {
			t.Errorf("Open returned %q, want %q (advice: %t)", text, cause, wantAdvice)
		}
	}
	cfg := testConfig(natstest.Start(t, 1, "jetstream {max_file_store: 64MB}"))
	var version atomic.Value
	version.Store("2.11.17")
	old := cfg
	old.URL = greetAs(t, cfg.URL, &version)
	for _, large := range []Config{cfg, old} {
		large.MaxBytes = 1 << 30
		f(large, "insufficient storage", false)
	}
	openRig(t, cfg).edit(func(c *jetstream.StreamConfig) { c.AllowAtomicPublish = false })
	f(cfg, "allow_atomic", false)
	f(old, "allow_atomic", true)
}
