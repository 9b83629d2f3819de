package serve

import (
	"strings"
	"testing"
)

// Covers R2401.
func TestCloseAndListenDeliversUntilThePeersClose(t *testing.T) {
	s, p := openInflatingSocket(t, 1<<20)
	p.peer.Hold()
	s.send(deflatedFrame("held"))
	p.peer.CloseAndListen(1001, "", CloseTimeout)
	s.wantFrames("close:1001")
	p.hook = func(string) { p.peer.Reply(serverText("too late")) }
	s.send(deflatedFrame("in flight") + closeFrame(1001) + deflatedFrame("after the Close"))
	s.wantState("open")

	p.peer.Release()
	s.wantFrames("")
	s.wantState("closed")
	if got := strings.Join(p.log, "|"); got != "close|text held|text in flight" {
		t.Errorf("the handler was told %q", got)
	}
	if p.peer.Receives() || len(s.r.worker.listening) != 0 {
		t.Error("a closed connection still listens")
	}
}

func TestCloseAndListenEndsAtItsTimeout(t *testing.T) {
	s, p := openInflatingSocket(t, 1<<20)
	p.peer.CloseAndListen(1001, "", CloseTimeout)
	p.peer.Hold()
	s.send(deflatedFrame("held"))
	s.r.pass(CloseTimeout + tick)
	s.wantState("reset")
	p.peer.Release()
	if p.texts() != "" || p.peer.Receives() {
		t.Errorf("after the timeout: texts %q, receives %v", p.texts(), p.peer.Receives())
	}
}
