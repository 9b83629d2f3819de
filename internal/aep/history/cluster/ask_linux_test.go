package cluster

import (
	"bytes"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers R816, R867.
func TestAskAllNodes(t *testing.T) {
	conn, err := connect(testConfig(natstest.Start(t, 1)).withDefaults(), new(netLink))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.close()
	nodes := make(map[string]*Nodes)
	for _, id := range []string{"a", "b", "starting"} {
		if nodes[id], err = newNodes(conn, "test", id, "v1", time.Hour); err != nil {
			t.Fatal(err)
		}
		nodes["a"].heard(nodes[id].beat(0, offer{}), time.Now())
	}
	a, b := nodes["a"], nodes["b"]
	a.answerTimeout = time.Minute
	wantFailure := func(reason string) {
		t.Helper()
		if answers, err := a.AskAll(nil); err == nil || !strings.Contains(err.Error(), reason) || len(answers) != 1 {
			t.Errorf("%d answers and %v, want 1 and %q", len(answers), err, reason)
		}
	}

	b.Serve(func(request []byte, reply func([]byte)) { reply(bytes.Repeat(request, 1<<20)) })
	if answers, err := a.AskAll([]byte("hi")); err != nil || len(answers) != 2 || len(answers["b"]) != 2<<20 {
		t.Errorf("%d answers, %d bytes from b, %v", len(answers), len(answers["b"]), err)
	}

	noise := make([]byte, b.MaxRequestBytes()+1)
	_, _ = rand.Read(noise)
	b.Serve(func(_ []byte, reply func([]byte)) { reply(noise) })
	wantFailure("max_payload")

	overtaken := b.beat(0, offer{})
	b.Leave()
	poll.Until(t, "b has left", func() bool { return len(a.List()) <= 2 })
	a.heard(overtaken, time.Now())
	wantListed(t, a, "a starting")

	a.heard(offlineNodes("killed").beat(0, offer{}), time.Now())
	wantFailure("node killed did not answer")

	wantGone := func(want bool) {
		t.Helper()
		_, err := a.AskAll(nil)
		if gone := new(interface{ NodeGone() }); errors.As(err, gone) != want {
			t.Errorf("%v, want only nodes that are gone: %t", err, want)
		}
	}
	wantGone(true)
	nodes["starting"].Serve(func(_ []byte, reply func([]byte)) { reply(noise) })
	wantGone(false)
}

// Covers R816.
func TestNodeThatStartsAfterHeartbeatsExpiredWaitsForThem(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.TransientAge, cfg.Heartbeat = time.Second, time.Hour
	other := openRig(t, cfg)
	other.awaitExpiry(other.state().Last)
	n, now := openRig(t, cfg).Nodes(), time.Now()
	for i := range silentBeats + 1 {
		n.heard(n.beat(0, offer{}), now.Add(time.Duration(i)*cfg.Heartbeat))
		if err := n.Check(); (err == nil) != (i == silentBeats) {
			t.Errorf("Check after %d intervals: %v", i, err)
		}
	}
}
