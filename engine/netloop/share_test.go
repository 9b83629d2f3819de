package netloop

import (
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// A connection whose input is slow to handle gets one read in each round of the
// reactor. The turn that it asks for comes in the next round, before or after
// that round's read.
func TestSlowInputYieldsAfterEachRead(t *testing.T) {
	const total = 16 * readBytes
	done := make(chan int, 1)
	var got, sinceTurn, most int
	s := serve(t, Config{}, with(nil, func(p *peer) {
		p.data = func(p *peer, b []byte) {
			time.Sleep(shareTime)
			_ = p.l.Post(func() { sinceTurn = 0 })
			sinceTurn += len(b)
			most = max(most, sinceTurn)
			if got += len(b); got == total {
				done <- most
			}
		}
	}))
	onLoop(t, s.Loops()[0], func() {}) // the wake at the start is over
	send(t, s.dial(t), strings.Repeat("a", total))
	if n := recv(t, "all input", done); n > 2*readBytes {
		t.Errorf("%d bytes were handled between two turns", n)
	}
}

type burstPeer struct {
	*peer
	calls chan<- bool
}

func (p burstPeer) OnBurst(begins bool) { p.calls <- begins }

func TestFullReadIsABurst(t *testing.T) {
	calls, peers := make(chan bool, 2), make(chan *peer, 1)
	s := serve(t, Config{}, func(l *loop.Loop, tr loop.Transport) loop.Handler {
		p := newPeer(l, tr)
		p.data = func(*peer, []byte) {
			if len(calls) != 1 {
				t.Errorf("%d calls before the data, want 1", len(calls))
			}
		}
		peers <- p
		return burstPeer{p, calls}
	})
	s.dial(t)
	p := recv(t, "accepted", peers)
	onLoop(t, p.l, func() { p.Transport.(*conn).readShare(make([]byte, readBytes)) })
	if !recv(t, "beginning", calls) || recv(t, "end", calls) {
		t.Error("the calls are out of order")
	}
}

// A loop that always has another turn to run still reads its sockets.
func TestBusyLoopReads(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	s := serve(t, Config{}, echo, func(s *Server) { s.Loops()[0].AddDrainer(endless{}) })
	s.Loops()[0].Wake()
	c := s.dial(t)
	for range 3 {
		send(t, c, "x")
		expect(t, c, "x")
	}
}

type endless struct{}

func (endless) Drain(time.Time) (more bool) { return true }

// Timers and deliveries do not wait until all connections with input have been read.
func TestTurnsAlternateWithReads(t *testing.T) {
	const conns = 20
	peers, reads, readsAtTurn := make(chan *peer, conns), 0, make(chan int, 1)
	s := serve(t, Config{}, with(peers, func(p *peer) {
		p.data = func(p *peer, _ []byte) {
			reads++
			if reads == 1 {
				_ = p.l.Post(func() { readsAtTurn <- reads })
			}
			time.Sleep(loop.PassBudget) // the cost of this read
		}
	}))
	var clients []net.Conn
	for range conns {
		clients = append(clients, s.dial(t))
		recv(t, "connection", peers)
	}
	onLoop(t, s.reactors[0].loop, func() { // so that one poll finds them all
		for _, nc := range clients {
			_, _ = nc.Write([]byte{1})
		}
	})
	if n := recv(t, "a turn", readsAtTurn); n > 2 {
		t.Errorf("%d reads before the turn", n)
	}
}
