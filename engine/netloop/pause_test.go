package netloop

import (
	"bytes"
	"crypto/rand"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func (p *peer) pause(on bool) { p.Transport.(loop.Pauser).PauseReads(on) }

// pausedPeer opens a connection that is paused from the start. Its input goes to
// got.
func pausedPeer(t *testing.T, got *[]byte) (*running, *net.TCPConn, *peer) {
	peers := make(chan *peer, 1)
	s := serve(t, Config{}, with(peers, func(p *peer) {
		p.pause(true)
		p.data = func(_ *peer, b []byte) { *got = append(*got, b...) }
	}))
	c := s.dial(t).(*net.TCPConn)
	return s, c, recv(t, "accepted", peers)
}

// Covers R730.
func TestPauseHoldsSenderBack(t *testing.T) {
	var got, sent []byte
	s, c, p := pausedPeer(t, &got)
	if !s.reactors[0].canPause() {
		t.Fatal("gnet's epoll set was not found: has the way it registers sockets changed?")
	}
	piece := make([]byte, 256<<10)
	for n := len(piece); n == len(piece) && len(sent) < 256<<20; {
		_, _ = rand.Read(piece)
		_ = c.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		n, _ = c.Write(piece)
		sent = append(sent, piece[:n]...)
	}
	_ = c.CloseWrite()
	onLoop(t, p.l, func() {
		if len(got) > 0 {
			t.Errorf("read %d bytes while paused", len(got))
		}
		p.data = func(p *peer, b []byte) {
			got = append(got, b...)
			p.pause(true)
			p.l.Later(func() { p.pause(false) })
		}
		p.pause(false)
	})
	wantErr(t, "OnClose", recv(t, "closed", p.closed), nil)
	if !bytes.Equal(got, sent) {
		t.Errorf("the %d bytes read differ from the %d sent", len(got), len(sent))
	}
}

// Covers R731.
func TestResetWhilePausedDeliversInputAndCloses(t *testing.T) {
	var got []byte
	_, c, p := pausedPeer(t, &got)
	send(t, c, "last")
	_ = c.SetLinger(0)
	_ = c.Close()
	if err := recv(t, "closed", p.closed); err == nil || string(got) != "last" {
		t.Errorf("read %q, closed with %v", got, err)
	}
}

func TestPausedConnectionCanBeClosedAndStopped(t *testing.T) {
	s, c, p := pausedPeer(t, new([]byte))
	onLoop(t, p.l, p.Close)
	expectEnd(t, c)
	poll.Until(t, "closed", func() bool { return s.Conns() == 0 })
	c2 := s.dial(t)
	poll.Until(t, "accepted", func() bool { return s.Conns() == 1 })
	s.stop(t)
	expectEnd(t, c2)
}

// lateAnswerer keeps its connection open after a half-close.
type lateAnswerer struct {
	*peer
	ended chan *peer
}

func (a lateAnswerer) OnInputEnd() bool {
	a.ended <- a.peer
	return true
}

// Covers R732.
func TestHalfClosedConnectionWritesUntilItEnds(t *testing.T) {
	ended := make(chan *peer, 1)
	s := serve(t, Config{}, func(l *loop.Loop, tr loop.Transport) loop.Handler {
		return lateAnswerer{newPeer(l, tr), ended}
	})
	answer := strings.Repeat("a", 2<<20)
	for _, end := range []string{"close", "reset", "stop"} {
		c := s.dial(t).(*net.TCPConn)
		_ = c.CloseWrite()
		p := recv(t, "end of input", ended)
		onLoop(t, p.l, func() {
			p.StreamBuffers()
			p.writable = (&sender{[]byte(answer)}).run
			p.writable(p)
		})
		expect(t, c, answer)
		var want error
		switch end {
		case "close":
			onLoop(t, p.l, p.Close)
			expectEnd(t, c)
		case "reset":
			_ = c.SetLinger(0)
			_ = c.Close()
		case "stop":
			s.stop(t)
			want = ErrStopped
		}
		wantErr(t, end, recv(t, end, p.closed), want)
	}
}

// A peer that goes away is noticed although nothing is read, also where there are
// no resets. Covers R731.
func TestUnixPeerLeavesWhilePaused(t *testing.T) {
	var got []byte
	peers := make(chan *peer, 1)
	s := serve(t, Config{Addrs: []string{"unix:" + filepath.Join(t.TempDir(), "s")}}, with(peers, func(p *peer) {
		p.pause(true)
		p.data = func(_ *peer, b []byte) { got = append(got, b...) }
	}))
	c := s.dial(t)
	p := recv(t, "accepted", peers)
	send(t, c, "last")
	_ = c.Close()
	if err := recv(t, "closed", p.closed); err != nil || string(got) != "last" {
		t.Errorf("read %q, closed with %v", got, err)
	}
}
