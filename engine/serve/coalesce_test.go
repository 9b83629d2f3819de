package serve

import (
	"strings"
	"testing"
)

func TestAnswersToOneReadShareAWrite(t *testing.T) {
	a := &app{}
	r := newRig(t, a)
	s, p := openSocket(r, a)
	p.hook = func(string) { p.peer.Reply(serverText("reply")) }
	s.writes = 0
	s.send(strings.Repeat(pingFrame("a")+textFrame("ask"), 1000) + closeFrame(1000))
	s.wantFrames(strings.Repeat("pong:a|text:reply|", 1000) + "close:1000")
	if s.writes != 1 {
		t.Errorf("%d writes for the messages of one read, want 1", s.writes)
	}

	s = r.dial()
	s.send(strings.Repeat(get("/now"), 100) + get("/big") + get("/close"))
	if n := len(s.answers()); n != 102 || s.writes > 4 {
		t.Errorf("%d answers in %d writes, want 102 in at most 4", n, s.writes)
	}
	s.wantState("fin")
}

// What the kernel does not take of a joined write goes out first, also before a
// close.
func TestJoinedWriteIsCutAnywhere(t *testing.T) {
	for room := range 8 {
		a := &app{}
		r := newRig(t, a)
		s, p := openSocket(r, a)
		s.room = room
		s.send(pingFrame("a") + pingFrame("b"))
		p.peer.Send(serverText("later"))
		p.peer.CloseSocket(1001, "", CloseTimeout)
		s.send(closeFrame(1001))
		s.wantState("open")
		for range 20 {
			s.take(1)
		}
		s.wantFrames("pong:a|pong:b|text:later|close:1001")
		s.wantState("closed")
	}
}

func TestJoinedWriteStalls(t *testing.T) {
	a := &app{}
	r := newRig(t, a)
	s, p := openSocket(r, a)
	s.room = 0
	s.send(pingFrame("a") + pingFrame("b"))
	for range 3 {
		r.pass(StallTimeout / 2)
		s.take(1)
	}
	if p.count("stalled") != 0 {
		t.Error("a peer that reads has stalled")
	}
	r.pass(StallTimeout + RetryInterval)
	if p.count("stalled") == 0 {
		t.Error("a peer that does not read has not stalled")
	}
}

func TestReleasedInputIsSpreadOverTurns(t *testing.T) {
	const count = 1000
	for _, hangUp := range []bool{false, true} {
		a := &app{}
		r := newRig(t, a)
		s, p := openSocket(r, a)
		p.peer.Hold()
		s.send(strings.Repeat(textFrame(strings.Repeat("x", 1000)), count))
		p.peer.Release()
		if n := len(p.log); n == 0 || n > count/10 {
			t.Errorf("Release handed over %d of %d messages", n, count)
		}
		s.deliver([]byte(textFrame("last")))
		if hangUp {
			s.hangUp()
		}
		r.await("all messages", func() bool { return len(p.log) > count })
		if p.log[count] != "text last" {
			t.Error("new input overtook held input")
		}
	}
}
