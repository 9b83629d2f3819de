package cluster

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// versionWarnings counts the log's warnings of an old server.
type versionWarnings struct{ count atomic.Int64 }

func (w *versionWarnings) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("too old")) && bytes.Contains(line, []byte("it can")) {
		w.count.Add(1)
	}
	return len(line), nil
}

// greetAs returns the URL of a proxy for a server. Each connection is greeted with the
// version that is current then.
func greetAs(t *testing.T, url string, version *atomic.Value) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	forward := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", strings.TrimPrefix(url, "nats://"))
		if err != nil {
			return
		}
		go func() {
			defer server.Close()
			io.Copy(server, client)
		}()
		var info []byte
		for next := make([]byte, 1); !bytes.HasSuffix(info, []byte("\n")); info = append(info, next...) {
			if _, err := server.Read(next); err != nil {
				return
			}
		}
		rename := func(text []byte) []byte {
			return regexp.MustCompile(`"version":"[^"]*"`).ReplaceAll(text, []byte(`"version":"`+version.Load().(string)+`"`))
		}
		client.Write(rename(info))
		// The server repeats its INFO after the login.
		for buf := make([]byte, 64<<10); ; {
			n, err := server.Read(buf)
			if err != nil {
				return
			}
			client.Write(regexp.MustCompile(`INFO \{.*`).ReplaceAllFunc(buf[:n], rename))
		}
	}
	go func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			go forward(client)
		}
	}()
	return "nats://" + ln.Addr().String()
}

// Covers R4420.
func TestAnOldServerIsAcceptedWithAWarningAlsoAfterAReconnection(t *testing.T) {
	t.Parallel()
	var version atomic.Value
	var warnings versionWarnings
	version.Store("2.12.1")
	cfg := testConfig(natstest.Start(t, 1))
	cfg.URL = greetAs(t, cfg.URL, &version)
	cfg.Logger = slog.New(slog.NewTextHandler(&warnings, nil))
	r := openRig(t, cfg)
	r.add("one")
	r.follow(0).expect("one")
	if n := warnings.count.Load(); n != 1 || !r.Outdated() {
		t.Fatalf("%d warnings, outdated: %v; want one warning", n, r.Outdated())
	}

	version.Store("2.14.3")
	r.conn.client().ForceReconnect()
	poll.Until(t, "the upgrade is noticed", func() bool { return r.conn.client().ConnectedServerVersion() == "2.14.3" && !r.Outdated() })

	version.Store("2.14.2")
	r.conn.client().ForceReconnect()
	poll.Until(t, "the older server is noticed", func() bool { return r.Outdated() && warnings.count.Load() >= 2 })
}

// oldLeader describes each stream as a leader of version 2.12.11 does.
type oldLeader struct{ jetstream.JetStream }

func (s oldLeader) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	stream, err := s.JetStream.Stream(ctx, name)
	if err == nil && stream.CachedInfo().Config.Metadata[keyServerVersion] != "" {
		stream.CachedInfo().Config.Metadata[keyServerVersion] = "2.12.11"
	}
	return stream, err
}

// Covers R4420.
func TestAnOldLeaderBehindANewServerIsNoticed(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	if r.Outdated() {
		t.Fatalf("NATS %s counts as outdated", r.conn.client().ConnectedServerVersion())
	}
	r.stop() // the heartbeat reads the client's js
	r.beating.Wait()
	r.conn.client().js = oldLeader{r.conn.client().js}
	r.state()
	if !r.Outdated() {
		t.Error("the leader's version went unnoticed")
	}
}
