package serve

import (
	"strings"
	"testing"
	"time"
)

// Covers R4004.
func TestPeerIsHeardWhileItWorksThroughABacklog(t *testing.T) {
	f := func(name string, ackedBytes int, wantHeard bool) {
		t.Helper()
		a := &app{}
		r := newRig(t, a)
		s, p := openSocket(r, a)
		r.pass(time.Minute)
		p.peer.Send(serverText(strings.Repeat("x", 5000)))
		s.unacked = 5000
		want, pingedAt := p.peer.LastHeard(), p.peer.Now()
		if wantHeard {
			want = pingedAt // it may have died right afterwards
		}
		s.unacked -= ackedBytes
		for range 2 {
			r.pass(25 * time.Second)
			if got := p.peer.LastHeard(); !got.Equal(want) {
				t.Errorf("%s: last heard at %v, want %v", name, got, want)
			}
		}
	}
	f("slow", 1, true)
	f("dead", 0, false)
	f("hung, with a kernel that takes everything", 5000, false)
}

// Covers R4004.
func TestTrickledInputIsNoTransfer(t *testing.T) {
	f := func(bytes int, since time.Duration, want bool) {
		t.Helper()
		a := &app{}
		r := newRig(t, a)
		s, p := openSocket(r, a)
		s.send(textFrame(strings.Repeat("x", 60_000))[:bytes])
		if got := p.peer.WasBusy(since); got != want || p.peer.WasBusy(since) {
			t.Errorf("%d bytes in %v: busy is %v, or stays so", bytes, since, got)
		}
	}
	f(BodyWindowBytes, time.Second, true)
	f(BodyWindowBytes-1, time.Second, false)
	f(3*BodyWindowBytes, 3*BodyWindow, true)
	f(3*BodyWindowBytes-1, 3*BodyWindow, false)
}

// Covers R4003.
func TestClosingResponseGoesOnWhileItIsAcknowledged(t *testing.T) {
	r := newRig(t, &app{})
	s := r.dial()
	s.room, s.unacked = 10, 10
	s.send("GET / HTTP/1.0\r\n\r\n")
	for range 5 {
		s.unacked--
		r.pass(FlushTimeout)
	}
	if s.aborted {
		t.Fatal("a slow reader is reset")
	}
	r.pass(2 * FlushTimeout)
	if !s.aborted {
		t.Error("a stalled reader is kept")
	}
}

type fleetMember struct{ StreamHandler }

func (fleetMember) Identity() Identity { return Identity{Fleet: "acme"} }

// Covers R4002.
func TestWindowCountsForThePeersFleet(t *testing.T) {
	a := &app{}
	r := newRig(t, a)
	s := r.dial()
	if got := s.conn().WindowHolder(); got != "" {
		t.Errorf("without a peer, the holder is %q", got)
	}
	s.send(get("/stream"))
	p := a.last().peer
	p.handler = fleetMember{p.handler}
	if got := s.conn().WindowHolder(); got != "acme" {
		t.Errorf("the holder is %q", got)
	}
}
