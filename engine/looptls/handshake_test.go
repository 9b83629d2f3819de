package looptls

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// R940
func TestVersionsSuitesAndProtocols(t *testing.T) {
	f := func(name string, served bool, change func(*tls.Config)) {
		t.Helper()
		r, cfg := newRig(t), clientConfig()
		change(cfg)
		p := r.accept()
		_, err := io.WriteString(tls.Client(p, cfg), "request")
		if r.settle(); served != (string(p.app.data) == "request") || served != (p.socket.State() == "open") {
			t.Errorf("%s: the handler got %q, the socket is %s, error %v", name, p.app.data, p.socket.State(), err)
		}
	}
	suite := func(id uint16) func(*tls.Config) {
		return func(c *tls.Config) { c.MaxVersion, c.CipherSuites = tls.VersionTLS12, []uint16{id} }
	}
	protos := func(names ...string) func(*tls.Config) { return func(c *tls.Config) { c.NextProtos = names } }
	f("TLS 1.3", true, func(c *tls.Config) { c.MinVersion = tls.VersionTLS13 })
	f("AES-GCM", true, suite(tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384))
	f("ChaCha20", true, suite(tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256))
	f("CBC", false, suite(tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA))
	f("TLS 1.1", false, func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS10, tls.VersionTLS11 })
	f("a browser", true, protos("h2", "http/1.1"))
	f("HTTP/2 alone", false, protos("h2"))
	f("an authority's challenge", false, protos("acme-tls/1"))
}

// R940. No keys leave crypto/tls, so the tickets' sequence numbers are its own
// concern.
func TestSessionsResume(t *testing.T) {
	r, cfg := newRig(t), clientConfig()
	cfg.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for _, resumes := range []bool{false, true} {
		p, client := r.connect(cfg)
		_, _ = p.app.t.Write([]byte("answer"))
		if got, _ := io.ReadAll(client); string(got) != "answer" || client.ConnectionState().DidResume != resumes {
			t.Errorf("got %q; resumed is not %v", got, resumes)
		}
	}
	r.wantStats(Stats{Completed: 2})
}

// R941
func TestPlainHTTPIsToldSo(t *testing.T) {
	r := newRig(t)
	p := r.accept()
	p.piece = 7
	_, _ = io.WriteString(p, "POST /events HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}")
	p.wantState("fin")
	res, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(p.socket.Received())), nil)
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(res.Body); res.StatusCode != 400 || err != nil || !strings.Contains(string(body), "https://") {
		t.Errorf("%d %q, error %v", res.StatusCode, body, err)
	}
	r.pass(peerTimeout + time.Second)
	p.wantState("reset")
	r.wantStats(Stats{Plain: 1})
}

// finishing returns a peer whose Finished and request are held.
func finishing(r *rig, request []byte) (*peer, *tls.Conn) {
	p, cfg := r.accept(), clientConfig()
	cfg.VerifyConnection = func(tls.ConnectionState) error { p.hold = true; return nil }
	client := tls.Client(p, cfg)
	if _, err := client.Write(request); err != nil {
		r.tb.Fatal(err)
	}
	return p, client
}

// R944: the loop does not turn in between, so all of it meets a running step.
func TestRequestAndEndArriveDuringAStep(t *testing.T) {
	for _, piece := range []int{0, 1} {
		r := newRig(t)
		p, client := finishing(r, []byte("request"))
		_ = client.CloseWrite()
		p.app.keepOpen, p.piece = true, piece
		p.release()
		p.fin()
		r.settle()
		_, _ = p.app.t.Write([]byte("answer"))
		if got, _ := io.ReadAll(client); string(p.app.data) != "request" || p.app.ends != 1 || string(got) != "answer" {
			t.Errorf("pieces of %d: %+v; the client got %q", piece, p.app, got)
		}
	}
}

func TestLargeRequestDuringAStepPausesReading(t *testing.T) {
	r := newRig(t)
	p, _ := finishing(r, pattern(60_000))
	p.piece = 16 << 10
	if p.release(); !p.socket.paused {
		t.Error("not paused during the step")
	}
	if r.settle(); p.socket.paused || !bytes.Equal(p.app.data, pattern(60_000)) {
		t.Errorf("paused %v, %d bytes", p.socket.paused, len(p.app.data))
	}
}

// A handler reads the loop's mail inside OnData.
func TestFinishedStepLeavesAnotherConnectionsInputAlone(t *testing.T) {
	r := newRig(t)
	first, client := r.connect(clientConfig())
	second, _ := finishing(r, []byte("second"))
	second.release()
	poll.Until(t, "the step's completion", r.loop.Woken)
	first.app.onData = r.loop.ReadMail
	_, _ = io.WriteString(client, "first")
	if r.settle(); string(first.app.data) != "first" || string(second.app.data) != "second" {
		t.Errorf("the handlers got %q and %q", first.app.data, second.app.data)
	}
}

// hang opens a connection that sends input and nothing more.
func hang(r *rig, input []byte) *peer {
	p := r.accept()
	_, _ = p.Write(input)
	return p
}

// R942
func TestHangingHandshakesTimeOut(t *testing.T) {
	hello := hello(t)
	for crowded, limit := range map[bool]time.Duration{false: 10 * time.Second, true: time.Second} {
		r := newRig(t)
		r.crowded = crowded
		established, _ := r.connect(clientConfig())
		peers := []*peer{hang(r, nil), hang(r, hello[:100]), hang(r, hello)}
		r.settle()
		r.pass(limit - 100*time.Millisecond)
		r.wantStats(Stats{Completed: 1, Open: 3})
		r.pass(500 * time.Millisecond)
		r.wantStats(Stats{Completed: 1, TimedOut: 3})
		for _, p := range peers {
			p.wantState("reset")
		}
		established.wantState("open")
		if n := coroutines(); n > 0 {
			t.Errorf("%d coroutines are left", n)
		}
	}
}

// R943, TLS-3
func TestHangingHandshakesMakeRoom(t *testing.T) {
	r, hello := newRig(t), hello(t)
	r.layer.pendingBytes = 10 * (idleBytes + startedBytes + 2*len(hello))
	var peers []*peer
	for range 30 {
		peers = append(peers, hang(r, hello))
		r.settle()
	}
	r.wantStats(Stats{Open: 10, Evicted: 20})
	peers[19].wantState("reset")
	peers[20].wantState("open")
	p, client := r.connect(clientConfig())
	if _, _ = io.WriteString(client, "request"); string(p.app.data) != "request" {
		t.Errorf("a new client's handler got %q", p.app.data)
	}
}

// R943, TLS-3
func TestLoopBorrowsUnusedRoomAndGivesItBack(t *testing.T) {
	r, hello := newRigWithLoops(t, 2), hello(t)
	other := &rig{tb: t, clock: r.clock, loop: simloop.NewLoop(1, r.clock), layer: r.layer}
	r.layer.pendingBytes = 10 * (idleBytes + startedBytes + 2*len(hello))
	f := func(on *rig, handshakes int, want Stats) {
		t.Helper()
		for range handshakes {
			hang(on, hello)
			on.settle()
		}
		r.wantStats(want)
	}
	f(r, 20, Stats{Open: 20})
	f(r, 1, Stats{Open: 20, Evicted: 1})
	f(other, 15, Stats{Open: 30, Evicted: 6}) // a loop always gets its own part
	f(r, 1, Stats{Open: 20, Evicted: 17})
}

// R943: the steps of those that came first must not push it out.
func TestClientInTheQueueOutlastsHangingHandshakes(t *testing.T) {
	r, hello := newRig(t), hello(t)
	r.layer.pendingBytes = 30 * (idleBytes + startedBytes + 2*len(hello))
	r.gate.Lock()
	var peers []*peer
	for range stepsAtOnce + 45 {
		peers = append(peers, hang(r, hello))
	}
	r.gate.Unlock()
	r.settle()
	peers[stepsAtOnce+45/2].wantState("open") // the middle of the queue comes last
	peers[0].wantState("reset")
}

// R943, TLS-3
func TestLongQueueSparesAHandshakeThatHasBegun(t *testing.T) {
	r, hello := newRig(t), hello(t)
	r.layer.pendingBytes = 2 * stepsAtOnce * (idleBytes + startedBytes + 2*len(hello))
	begun := hang(r, hello)
	r.settle()
	r.gate.Lock()
	defer r.gate.Unlock()
	for range 200 {
		hang(r, hello)
	}
	if begun.wantState("open"); r.layer.Stats().Evicted == 0 {
		t.Error("the queue has no bound")
	}
}

// R943: under overload, the work that is done is not wasted.
func TestQueueDoesNotTimeOutAndFinishingComesFirst(t *testing.T) {
	r, hello := newRig(t), hello(t)
	last, _ := finishing(r, []byte("request"))
	r.gate.Lock()
	var peers []*peer
	for range 5 * stepsAtOnce {
		peers = append(peers, hang(r, hello))
	}
	last.release()
	r.pass(2 * peerTimeout)
	r.wantStats(Stats{Open: 5*stepsAtOnce + 1})
	unanswered := 0
	last.app.onData = func() {
		unanswered = len(slices.DeleteFunc(peers, func(p *peer) bool { return p.socket.Written > 0 }))
	}
	r.gate.Unlock()
	if r.settle(); unanswered < 3*stepsAtOnce {
		t.Errorf("only %d handshakes were left when the one that had begun finished", unanswered)
	}
}

// R942
func TestLongHandshakeIsRefused(t *testing.T) {
	r := newRig(t)
	p := hang(r, []byte{typeHandshake, 3, 1, 0, 4, 1, 0, 0xff, 0}) // a ClientHello of 64 KB
	for range 3 {
		r.settle()
		p.wantState("open")
		_, _ = p.Write(append([]byte{typeHandshake, 3, 1, 0x30, 0}, make([]byte, 0x3000)...))
	}
	r.settle()
	p.wantState("closed")
	r.wantStats(Stats{Failed: 1})
}

func TestCloseDuringAStepEndsTheCoroutineWithoutTheLoop(t *testing.T) {
	r, hello := newRig(t), hello(t)
	r.gate.Lock()
	p := hang(r, hello)
	poll.Check(t, "the coroutine", func() bool { return coroutines() == 1 })
	p.socket.Reset()
	r.loop.Poll()
	r.gate.Unlock()
	poll.Until(t, "its end", func() bool { return coroutines() == 0 })
	r.wantStats(Stats{Failed: 1})
}

func TestHealthCheckIsNoFailure(t *testing.T) {
	r := newRig(t)
	p := r.accept()
	p.fin()
	if r.settle(); !p.app.closed {
		t.Error("the handler was not closed")
	}
	r.wantStats(Stats{})
}

func TestPanicsEndOneConnection(t *testing.T) {
	r, cfg := newRig(t), clientConfig()
	cfg.ServerName = "panic.test"
	inHandshake := r.accept()
	_ = tls.Client(inHandshake, cfg).Handshake()
	inHandshake.wantState("closed")
	inHandler, _ := finishing(r, []byte("request"))
	inHandler.app.onData = func() { panic("in OnData") }
	inHandler.release()
	r.settle()
	inHandler.wantState("reset")
	if r.connect(clientConfig()); r.loop.Panics() != 2 {
		t.Errorf("%d panics were counted", r.loop.Panics())
	}
}

// R943
func TestNewestAndOldestHandshakesTakeTurns(t *testing.T) {
	r, hello := newRig(t), hello(t)
	r.gate.Lock()
	var peers []*peer
	for range 10 * stepsAtOnce {
		peers = append(peers, hang(r, hello))
	}
	r.gate.Unlock()
	oldest, newest := peers[stepsAtOnce], peers[len(peers)-1]
	poll.Until(t, "the first answers", func() bool { r.loop.Turn(0); return oldest.socket.Written > 0 && newest.socket.Written > 0 })
	if peers[len(peers)/2].socket.Written > 0 {
		t.Error("the newest or the oldest handshake waited for the others")
	}
}
