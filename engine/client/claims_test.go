package client

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// unlinked returns a client that only queues.
func unlinked(t *testing.T) *Client {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	c, err := Connect(Options{URL: "http://relay.invalid", Token: "t", MaxPending: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	c.stopLink = func() {}
	return c
}

// R3353
func TestEpochsOfANameRiseWithTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := unlinked(t)
		var last int64
		for range 100 {
			s := c.Session("s")
			if now := time.Now().UnixMilli(); s.next.epoch <= last || s.next.epoch > now {
				t.Fatalf("the epoch %d follows %d at the time %d", s.next.epoch, last, now)
			}
			last = s.next.epoch
			s.Release()
		}
		for i := range maxSessions {
			c.Session(strconv.Itoa(i)).Release()
		}
		if c.latestLocked("s") != nil || c.Session("s").next.epoch <= last {
			t.Error("the name is not forgotten, or its epoch does not rise then")
		}
	})
}

// R3354, LINK-5
func TestTheRelayNeverHasToDropAClaim(t *testing.T) {
	c := unlinked(t)
	emit := func(s *Session) {
		if _, err := s.Emit(t.Context(), "progress.status", nil); err != nil {
			t.Fatal(err)
		}
	}
	q, err := c.Session("waiting").newQuestion(Question{Prompt: "Go on?"}, wording{data: object{"kind": "input"}})
	if err := errors.Join(err, q.publish(t.Context())); err != nil {
		t.Fatal(err)
	}
	running := &Run{session: c.Session("running"), id: "r", cancel: func(error) {}}
	if err := running.start(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	late := c.Session("late")
	late.Release()
	for i := range maxSessions + 10 {
		emit(c.Session(strconv.Itoa(i)))
	}
	emit(late)

	claims := map[string]bool{}
	for _, p := range c.events {
		name := value(p.text).text("session")
		claims[name] = true
		if p.isRelease() {
			delete(claims, name)
		}
		if len(claims) > maxSessions || !claims["waiting"] {
			t.Fatalf("%d claims after %s", len(claims), p.text)
		}
	}
	if claims["late"] || !claims["running"] || len(claims) != c.open.Len() {
		t.Errorf("%d claims for %d open sessions", len(claims), c.open.Len())
	}
}
