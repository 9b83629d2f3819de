package serve

import (
	"strings"
	"testing"
	"time"
)

// pausingSock is a sock that implements loop.Pauser.
type pausingSock struct {
	*sock
	paused bool
}

func pausing(s *sock) *pausingSock {
	p := &pausingSock{sock: s}
	s.conn().tr = p
	return p
}

func (s *pausingSock) PauseReads(pause bool) { s.paused = pause }
func (s *pausingSock) ReadsPaused() bool     { return s.paused }

func (s *pausingSock) wantPaused(want bool) {
	s.r.t.Helper()
	if s.r.run(); s.paused != want {
		s.r.t.Fatalf("paused = %v, want %v", s.paused, want)
	}
}

// halfClose ends the input and lets a second pass.
func (s *sock) halfClose() {
	if !s.conn().OnInputEnd() {
		s.end(nil)
	}
	s.r.pass(time.Second)
}

var pauseText = strings.Repeat("x", pauseBytes)

// Covers R730, R731.
func TestHeldSocketPausesAndIsNotSilent(t *testing.T) {
	a := &app{}
	r := newRig(t, a)
	raw, p := openSocket(r, a)
	s := pausing(raw)
	for _, release := range []func(){p.peer.Release, s.conn().shutdown} {
		p.peer.Hold()
		s.send(textFrame(pauseText))
		s.wantPaused(true)
		r.pass(time.Hour)
		during := p.peer.LastHeard()
		release()
		s.wantPaused(false)
		if now := p.peer.Now(); during.Before(now) || p.peer.LastHeard().Before(now) {
			t.Error("the pause counts as silence")
		}
		if first, second := p.peer.WasPaused(), p.peer.WasPaused(); !first || second {
			t.Errorf("WasPaused = %v, then %v", first, second)
		}
	}
	s.wantFrames("close:1001 shutting down")
}

// Covers R730, R731.
func TestParkedBodyPausesWithoutTimingOut(t *testing.T) {
	r := newParkRig(t, 1<<20)
	s := pausing(r.dial())
	s.send(strings.TrimSuffix(post("/echo", pauseText+"end"), "end"))
	s.wantPaused(true)
	r.pass(5*BodyWindow - time.Second)
	r.resumeAll()
	s.wantPaused(false)
	r.pass(2 * time.Second)
	s.send("end")
	s.wantAnswers("OK " + pauseText + "end|")
}

// Covers R49, R730.
func TestAnswerEndsPause(t *testing.T) {
	a := &app{}
	s := pausing(newRig(t, a).dial())
	s.send(get("/later") + strings.TrimSuffix(post("/later", pauseText+"end"), "end"))
	s.wantPaused(true)
	reply(a.kept[0], 200, "")
	s.wantPaused(false)
	a.kept[1].PauseBody(true)
	s.wantPaused(true)
	reply(a.kept[1], 401, "")
	s.wantPaused(false)
}

// Covers R732.
func TestHalfCloseWaitsForAnswers(t *testing.T) {
	r := newParkRig(t, 1<<20)
	s := r.dial()
	s.send(post("/echo", "one") + get("/later") + "GET /incompl")
	s.halfClose()
	r.resumeAll()
	s.take(0)
	reply(r.app.kept[0], 200, "two")
	r.pass(time.Second)
	s.takeAll()
	r.pass(time.Second)
	s.wantAnswers("OK one|OK two|")
	s.wantState("closed")
}

// Covers R732, R733.
func TestHalfCloseEndsOnlyLiveStreams(t *testing.T) {
	r := newRig(t, &app{})
	for path, want := range map[string]string{"/stream": "closed", "/replay": "open"} {
		s := r.dial()
		s.send(get(path))
		s.halfClose()
		s.wantState(want)
	}
}

// Covers R732.
func TestHalfCloseWaitsForHeldMessages(t *testing.T) {
	a := &app{}
	r := newRig(t, a)
	s, p := openSocket(r, a)
	p.peer.Hold()
	s.send(textFrame("last"))
	s.halfClose()
	p.peer.Release()
	r.pass(time.Second)
	if got := p.texts(); got != "last" {
		t.Errorf("messages %q", got)
	}
	s.wantState("closed")
}
