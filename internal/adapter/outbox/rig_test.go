package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	token    = "outbox-test-token"
	patience = 30 * time.Second
)

// rig is an outbox whose connections go to the relay last started, if any.
type rig struct {
	*Outbox
	t        testing.TB
	logFile  string
	commands chan string

	relay   atomic.Pointer[relay.Relay]
	discard atomic.Bool               // writes to the relay vanish
	link    atomic.Pointer[lossyConn] // the last connection that lost a write
}

type lossyConn struct {
	net.Conn
	r *rig
}

func (c *lossyConn) Write(p []byte) (int, error) {
	if c.r.discard.Load() || c.r.link.Load() == c {
		c.r.link.Store(c)
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, logFile: filepath.Join(t.TempDir(), "log"), commands: make(chan string, 1)}
	log, err := os.Create(r.logFile)
	r.must(err)
	t.Cleanup(func() { _ = log.Close() })
	to, err := client.New("http://127.0.0.1:1", token) // dial ignores the address
	r.must(err)
	to.HTTP = &http.Client{Transport: &http.Transport{DialContext: r.dial, DisableKeepAlives: true}}
	r.open(Config{
		Dir: filepath.Join(t.TempDir(), "tool"), Relay: to, Agent: "tool", Source: "urn:test:tool",
		Accepts: []string{"control.cancel"}, OnCommand: func(text []byte, _ string) { r.commands <- string(text) },
		Log: slog.New(slog.NewTextHandler(log, nil)),
	})
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	if r.relay.Load() == nil {
		return nil, errors.New("relay is down")
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, r.addr())
	if err != nil {
		return nil, err
	}
	return &lossyConn{conn, r}, nil
}

func (r *rig) addr() string { return r.relay.Load().Addr() }

func (r *rig) open(cfg Config) {
	o, err := Open(cfg)
	r.must(err)
	r.Outbox = o
	r.t.Cleanup(func() { r.must(o.Close(r.t.Context())) })
}

// reopen closes the outbox, calls the functions and opens it again.
func (r *rig) reopen(between ...func()) {
	r.must(r.Close(r.t.Context()))
	for _, f := range between {
		f()
	}
	r.open(r.cfg)
}

// startRelay replaces the relay with a new one.
func (r *rig) startRelay(settings ...string) {
	next := fixture.StartUnchecked(r.t, append([]string{"AEP_TOKEN=" + token}, settings...)...)
	r.t.Cleanup(func() { fixture.Stop(r.t, next) })
	if old := r.relay.Swap(next); old != nil {
		fixture.Stop(r.t, old)
	}
}

func (r *rig) add(e Event) string {
	r.t.Helper()
	text, err := r.Append(e)
	r.must(err)
	return string(text)
}

// progress appends n events to a session and returns their texts.
func (r *rig) progress(session string, n int) (texts []string) {
	for range n {
		texts = append(texts, r.add(Event{Type: "progress.status", Session: session}))
	}
	return texts
}

// awaitSent waits until n events are accepted and none is pending.
func (r *rig) awaitSent(n int64) {
	r.t.Helper()
	poll.Until(r.t, "acknowledgements", func() bool {
		s := r.Status()
		return s.Connected && s.Sent >= n && s.Pending == 0
	})
	if s := r.Status(); s.Sent != n {
		r.t.Fatalf("status %+v, want %d sent", s, n)
	}
}

// wantHeld compares the relay's buffers with want. Sessions may come in any order.
func (r *rig) wantHeld(want []string) {
	r.t.Helper()
	s, err := relaytest.OpenStream(r.addr(), relaytest.WithToken("/stream?from=all&live=0", token), relaytest.StreamOptions{})
	r.must(err)
	defer func() { _ = s.Close() }()
	var got []string
	for done := false; !done; {
		b, err := s.Next(patience)
		r.must(err)
		if done = slices.Contains(b.Comments, "replay-complete"); !done && b.Data != "" {
			got = append(got, b.Data)
		}
	}
	bySession := func(a, b string) int {
		var x, y Event
		r.must(errors.Join(json.Unmarshal([]byte(a), &x), json.Unmarshal([]byte(b), &y)))
		return strings.Compare(x.Session, y.Session)
	}
	slices.SortStableFunc(got, bySession)
	want = slices.SortedStableFunc(slices.Values(want), bySession)
	if !slices.Equal(got, want) {
		r.t.Fatalf("the relay holds %q, want %q", got, want)
	}
}

func (r *rig) wantDropped(n int64, reason string) {
	r.t.Helper()
	log, err := os.ReadFile(r.logFile)
	r.must(err)
	if s := r.Status(); s.Dropped != n || !strings.Contains(string(log), reason) {
		r.t.Fatalf("status %+v, want %d dropped and %q in the log:\n%s", s, n, reason, log)
	}
}

func (r *rig) files() []string {
	names, err := filepath.Glob(filepath.Join(r.cfg.Dir, "*"+segmentSuffix))
	r.must(err)
	return names
}

// wantRising checks that (epoch, seq) rises from each event to the next.
func (r *rig) wantRising(texts []string) {
	r.t.Helper()
	var last []int64
	for _, text := range texts {
		var e struct{ Epoch, Seq int64 }
		r.must(json.Unmarshal([]byte(text), &e))
		at := []int64{e.Epoch, e.Seq}
		if slices.Compare(at, last) <= 0 {
			r.t.Fatalf("position %v follows %v", at, last)
		}
		last = at
	}
}
