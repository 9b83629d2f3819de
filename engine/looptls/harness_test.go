package looptls

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

var (
	authority   = sync.OnceValue(testcert.NewCA)
	certificate = sync.OnceValue(func() *tls.Certificate {
		return authority().Issue(time.Now().Add(24*time.Hour), "relay.test").TLS()
	})
)

func clientConfig() *tls.Config {
	return &tls.Config{RootCAs: authority().Pool(), ServerName: "relay.test"}
}

// rig is a layer on a simulated loop. Its clients are real tls.Conns that run the
// loop while they wait.
//
// The traps of TLS on a loop, and what guards against each. Tests marked "edge"
// are in internal/test/edge.
//
//  1. A close overtakes ciphertext: TestCloseWaitsForUnsentCiphertext,
//     TestCloseGivesUpOnAStalledPeer.
//  2. crypto/tls keeps a write error: TestShortWritesLoseNothing.
//  3. Input and its end meet a step: TestRequestAndEndArriveDuringAStep.
//  4. close_notify precedes the FIN: TestHalfCloseIsHeardOnce.
//  5. A wrapper hides an optional interface: TestOptionalPartsPassThrough.
//  6. Answers to key updates pile up: TestAnswersToKeyUpdatesDoNotPileUp.
//  7. The first records are small: TestFirstWriteHasFullRecords.
//  8. Tickets have used nonces: does not apply, as no key leaves crypto/tls.
//     A cloned configuration ends resumption: TestSessionsResume.
//  9. Hanging handshakes keep others out: TestHangingHandshakesMakeRoom,
//     TestClientInTheQueueOutlastsHangingHandshakes; edge,
//     TestUnfinishedHandshakesCountForTheirAddress.
//  10. Six streams to a host: a limit of browsers, which docs/reference/tls.md explains.
//  11. GetCertificate blocks: edge, TestSilentAuthorityBlocksNoHandshake.
//  12. A refusal is unencrypted: edge, TestListenersShareTheConnectionCap.
//  13. Input buffers never shrink: TestEndlessHandshakeMessageIsRefused,
//     TestLongHandshakeIsRefused. doc.go says why no budget counts them.
//  14. Plaintext is compared with ciphertext: TestUnackedBytesArePlaintext;
//     edge, TestStalledConsumersAreDisconnected.
//  15. Surviving a read error is not promised: TestInputSplitAtEveryByte.
//  16. A key wears out: TestConnectionEndsBeforeItsKeyIsUsedUp.
//  17. The default suites include CBC: TestVersionsSuitesAndProtocols.
//  18. An established connection pauses: edge,
//     TestPublisherIsPausedBehindAReplay.
type rig struct {
	tb    testing.TB
	clock *simloop.Clock
	loop  *simloop.Loop
	layer *Layer

	crowded, stopping, dropping bool
	gate                        sync.RWMutex // holds the steps that ask for the certificate
}

func newRig(tb testing.TB) *rig { return newRigWithLoops(tb, 1) }

// newRigWithLoops returns a rig with the first of a layer's loops.
func newRigWithLoops(tb testing.TB, loops int) *rig {
	r := &rig{tb: tb, clock: simloop.NewClock()}
	r.loop = simloop.NewLoop(0, r.clock)
	r.layer = New(Config{
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			r.gate.RLock()
			defer r.gate.RUnlock()
			if hello.ServerName == "panic.test" {
				panic("in GetCertificate")
			}
			return certificate(), nil
		},
		ExtraProtos: []string{"acme-tls/1"}, Loops: loops,
		Crowded: func() bool { return r.crowded }, Stopping: func() bool { return r.stopping },
		Dropping: func() bool { return r.dropping },
	})
	tb.Cleanup(r.layer.Close)
	return r
}

// settle runs the loop until no step is left.
func (r *rig) settle() {
	r.tb.Helper()
	poll.Until(r.tb, "the end of all steps", func() bool { return r.loop.Run(100) && r.layer.workers[r.loop.ID].steps == 0 })
}

// pass lets time pass.
func (r *rig) pass(d time.Duration) {
	for ; d > 0; d -= loop.WheelTick {
		r.clock.Advance(loop.WheelTick)
		r.loop.Run(100)
	}
}

// peer is both ends of one connection: the socket under the layer, the handler
// above it, and the net.Conn of a client.
type peer struct {
	net.Conn // nil, for the methods that no client calls
	r        *rig
	socket   socket
	conn     *conn
	app      app

	read  int    // of socket.Received
	piece int    // if set, the most that one OnData gets
	hold  bool   // what the client writes goes to held
	held  []byte // see release
}

type socket struct {
	*simloop.Socket
	paused, behind bool
}

func (s *socket) PauseReads(pause bool) { s.paused = pause }
func (s *socket) ReadsPaused() bool     { return s.paused }
func (s *socket) AcceptIsBehind() bool  { return s.behind }

// app records what the layer tells its handler.
type app struct {
	t                            loop.Socket
	data                         []byte
	calls, writable, ends, burst int
	keepOpen, closed             bool
	onData                       func()
}

func (a *app) OnData(p []byte) {
	if a.onData != nil {
		a.onData()
	}
	a.calls++
	a.data = append(a.data, p...)
}
func (a *app) OnWritable()      { a.writable++ }
func (a *app) OnClose(error)    { a.closed = true }
func (a *app) OnBurst(bool)     { a.burst++ }
func (a *app) OnInputEnd() bool { a.ends++; return a.keepOpen }

// events passes a simulated socket's events to the connection that is made later.
type events struct{ loop.Handler }

func (r *rig) accept() *peer {
	p, e := &peer{r: r}, new(events)
	p.socket.Socket = r.loop.NewSocket(simloop.Unlimited, e)
	e.Handler = r.layer.Accept(r.loop.Loop, &p.socket, func(_ *loop.Loop, t loop.Socket) loop.Handler {
		p.app.t = t
		return &p.app
	})
	p.conn = e.Handler.(*conn)
	r.tb.Cleanup(func() { p.socket.Reset(); r.loop.Run(100) })
	return p
}

// connect returns an established connection.
func (r *rig) connect(cfg *tls.Config) (*peer, *tls.Conn) {
	r.tb.Helper()
	p := r.accept()
	client := tls.Client(p, cfg)
	if err := client.Handshake(); err != nil {
		r.tb.Fatal(err)
	}
	r.settle()
	return p, client
}

// hello returns a ClientHello.
func hello(tb testing.TB) []byte {
	tb.Helper()
	p := newRig(tb).accept()
	p.hold = true
	_ = tls.Client(p, clientConfig()).Handshake() // it gets no answer
	return p.held
}

func (p *peer) Write(b []byte) (int, error) {
	if p.hold {
		p.held = append(p.held, b...)
		return len(b), nil
	}
	for rest := b; len(rest) > 0 && !p.socket.Gone(); {
		n := len(rest)
		if p.piece > 0 {
			n = min(n, p.piece)
		}
		lent := append([]byte(nil), rest[:n]...)
		p.conn.OnData(lent)
		clear(lent)
		rest = rest[n:]
	}
	return len(b), nil
}

// release delivers what was held.
func (p *peer) release() {
	held := p.held
	p.hold, p.held = false, nil
	_, _ = p.Write(held)
}

// fin half-closes as netloop does.
func (p *peer) fin() {
	if !p.conn.OnInputEnd() {
		p.socket.Close()
	}
}

// Read returns noInput instead of waiting, so a client can read again later.
func (p *peer) Read(b []byte) (int, error) {
	p.r.settle()
	n := copy(b, p.socket.Received()[p.read:])
	switch p.read += n; {
	case n > 0:
		return n, nil
	case p.socket.State() != "open":
		return 0, io.ErrUnexpectedEOF // a clean end has close_notify
	}
	return 0, noInput{}
}

func (*peer) SetWriteDeadline(time.Time) error { return nil }
func (*peer) RemoteAddr() net.Addr             { return &net.TCPAddr{} }

// coroutines counts the handshakes that have one.
func coroutines() int {
	stacks := make([]byte, 1<<20)
	return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte("looptls.(*conn).run("))
}

func pattern(n int) []byte {
	p := make([]byte, n)
	for i := range p {
		p[i] = byte(i % 251)
	}
	return p
}

func (r *rig) wantStats(want Stats) {
	r.tb.Helper()
	if got := r.layer.Stats(); got != want {
		r.tb.Errorf("stats %+v, want %+v", got, want)
	}
}

func (p *peer) wantState(want string) {
	p.r.tb.Helper()
	if got := p.socket.State(); got != want {
		p.r.tb.Fatalf("the socket is %s, want %s", got, want)
	}
}
