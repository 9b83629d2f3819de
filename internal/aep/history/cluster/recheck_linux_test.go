package cluster

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

const (
	quickBeat = 10 * time.Millisecond
	denyLive  = `permissions: {subscribe: {deny: "live"}}`
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openConnection opens a connection as the account's user, with a lasting subscription to "live".
// It needs no stream, and sends no heartbeats that could make it reconnect.
func openConnection(t *testing.T, cfg Config) *connection {
	t.Helper()
	cfg.User, cfg.Password = "u", password
	cfg.Heartbeat = quickBeat
	c, err := connect(cfg.withDefaults(), new(netLink))
	noError(t, err)
	t.Cleanup(c.close)
	c.keepWorking()
	c.subscribeLive(t.Context(), "live")
	return c
}

// awaitRechecks waits until the server has refused several more subscriptions.
func awaitRechecks(t *testing.T, s *natstest.Server) {
	t.Helper()
	refusals := func() int { return strings.Count(s.Log(), "Subscription Violation") }
	want := refusals() + 6
	poll.Until(t, "several rechecks", func() bool { return refusals() >= want })
}

// balancer passes connections to its servers in turn. It delays the INFO that follows a handshake,
// as a slow link can, so a client has the server's max_payload for a while instead of its account's.
type balancer struct {
	url         string
	connections atomic.Uint64
}

func startBalancer(t *testing.T, servers ...*natstest.Server) *balancer {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	t.Cleanup(func() { listener.Close() })
	b := &balancer{url: "nats://" + listener.Addr().String()}
	go func() {
		for i := 0; ; i++ {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			b.connections.Add(1)
			go b.forward(client, servers[i%len(servers)].Addr)
		}
	}()
	return b
}

func (*balancer) forward(client net.Conn, addr string) {
	defer client.Close()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		io.Copy(server, client)
	}()
	for lines := bufio.NewScanner(server); lines.Scan(); {
		if strings.Contains(lines.Text(), `"connect_info":true`) {
			time.Sleep(3 * maxRecheckBeats * quickBeat)
		}
		io.WriteString(client, lines.Text()+"\r\n")
	}
}

// sideConnections returns how many connections were not c's own.
func (b *balancer) sideConnections(c *connection) int {
	return int(b.connections.Load()) - 1 - int(c.reconnects())
}

// The denial makes the rechecks visible. With a password, it needs no side connection either.
//
// Covers R4738.
func TestAnAccountsOwnLimitCausesNoSideConnection(t *testing.T) {
	t.Parallel()
	limited := strings.NewReplacer("#limits", "limits: {max_payload: 512KB}", "#permissions", denyLive)
	server := natstest.Start(t, 1, limited.Replace(account)).Servers[0]
	b := startBalancer(t, server)
	c := openConnection(t, Config{URL: b.url})
	noError(t, c.client().ForceReconnect())
	awaitRechecks(t, server)
	if n := b.sideConnections(c); n != 0 {
		t.Errorf("%d side connections", n)
	}
}

// Each side connection reaches the generous server, and each reconnect the other one.
//
// Covers R4738.
func TestUnevenServersBehindABalancerCauseOneReconnect(t *testing.T) {
	t.Parallel()
	generous := natstest.Start(t, 1, account).Servers[0]
	strict := natstest.Start(t, 1, strings.Replace(account, "#permissions", denyLive, 1), "max_payload: 8KB").Servers[0]
	b := startBalancer(t, generous, strict)
	c := openConnection(t, Config{URL: b.url})
	noError(t, c.client().ForceReconnect())
	poll.Until(t, "a reconnect of its own", func() bool { return c.reconnects() >= 2 })
	awaitRechecks(t, strict)
	if n := b.sideConnections(c); n != 1 || c.reconnects() != 2 {
		t.Errorf("%d side connections and %d reconnects, want 1 and 2", n, c.reconnects())
	}
}

// The servers name each other by IP addresses, which their certificate lacks.
//
// Covers R4738.
func TestARaisedPayloadIsNoticedOnAServerThatWasNotListed(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"nats", "tls"} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			var cfg Config
			var withTLS string
			if scheme == "tls" {
				withTLS, cfg.CAFile = writeCertificate(t, t.TempDir(), "localhost")
			}
			servers := natstest.Start(t, 2, account, "max_payload: 1MB", withTLS).Servers
			listed, other := servers[0], servers[1]
			cfg.URL = scheme + "://" + strings.Replace(listed.Addr, "127.0.0.1", "localhost", 1)
			c := openConnection(t, cfg)
			poll.Until(t, "it has heard of the other", func() bool { return len(c.client().Servers()) == 1+2 })
			hasPayload := func(want int64) func() bool {
				return func() bool { return c.client().IsConnected() && c.client().MaxPayload() == want }
			}
			other.Reload("max_payload: 1MB", "max_payload: 8KB")
			listed.Kill()
			poll.Until(t, "it has the lower limit", hasPayload(8<<10))
			other.Reload("max_payload: 8KB", "max_payload: 1MB")
			poll.Until(t, "it has the larger limit", hasPayload(1<<20))
		})
	}
}

// signer is a NATS operator, account or user.
type signer struct {
	t            *testing.T
	pair         nkeys.KeyPair
	public, seed string
}

func newSigner(t *testing.T, kind nkeys.PrefixByte) signer {
	pair, err := nkeys.CreatePair(kind)
	noError(t, err)
	public, err := pair.PublicKey()
	noError(t, err)
	seed, err := pair.Seed()
	noError(t, err)
	return signer{t: t, pair: pair, public: public, seed: string(seed)}
}

// issue returns a JWT with these members in its claim "nats".
func (s signer) issue(subject signer, members string) string {
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"iss":%q,"sub":%q,"nats":{%s,"version":2}}`, s.public, subject.public, members)
	text := encode([]byte(`{"typ":"JWT","alg":"ed25519-nkey"}`)) + "." + encode(claims)
	signature, err := s.pair.Sign([]byte(text))
	noError(s.t, err)
	return text + "." + encode(signature)
}

// startWithOperator starts a server that wants JWTs. deny writes the credentials file anew.
func startWithOperator(t *testing.T) (_ *natstest.Cluster, file string, deny func(subject string)) {
	operator := newSigner(t, nkeys.PrefixByteOperator)
	system := newSigner(t, nkeys.PrefixByteAccount)
	relays := newSigner(t, nkeys.PrefixByteAccount)
	user := newSigner(t, nkeys.PrefixByteUser)
	const unlimited = `"subs":-1,"data":-1,"payload":-1`
	c := natstest.Start(t, 1,
		fmt.Sprintf("operator: %q", operator.issue(operator, `"type":"operator","system_account":"`+system.public+`"`)),
		"resolver: MEMORY",
		fmt.Sprintf("resolver_preload: {%s: %q, %s: %q}",
			system.public, operator.issue(system, `"type":"account","limits":{"conn":-1,`+unlimited+`}`),
			relays.public, operator.issue(relays, `"type":"account","limits":{"conn":-1,`+unlimited+`}`)))
	file = filepath.Join(t.TempDir(), "user.creds")
	return c, file, func(subject string) {
		token := relays.issue(user, fmt.Sprintf(`"type":"user","sub":{"deny":[%q]},%s`, subject, unlimited))
		text := "-----BEGIN NATS USER JWT-----\n" + token + "\n------END NATS USER JWT------\n\n" +
			"-----BEGIN USER NKEY SEED-----\n" + user.seed + "\n------END USER NKEY SEED------\n"
		noError(t, os.WriteFile(file+".new", []byte(text), 0o600))
		noError(t, os.Rename(file+".new", file))
	}
}

// Covers R4738.
func TestADeniedSubscriptionReturnsWithANewCredentialsFile(t *testing.T) {
	t.Parallel()
	servers, file, deny := startWithOperator(t)
	deny("live")
	c := openConnection(t, Config{URL: servers.URL(), CredentialsFile: file})
	awaitRechecks(t, servers.Servers[0])
	if n := c.reconnects(); n != 0 {
		t.Errorf("%d reconnects while the denial lasts", n)
	}
	deny("nothing")
	poll.NoError(t, func() error {
		client := c.client()
		if err := client.Publish("live", nil); err != nil {
			return err
		}
		_, err := client.live.Load().NextMsg(quickBeat)
		return err
	})
}
