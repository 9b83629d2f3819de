package aepserver

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

func TestLargeEventWakesTheLoopsThatItWaitsFor(t *testing.T) {
	r := newRig(t, 1<<20)
	r.dial().send("GET /stream?filter=%7B%22session%22%3A%22mine%22%7D HTTP/1.1\r\nHost: x\r\n\r\n")
	ingestInto(t, r.surface, auth.DefaultFleet, relaytest.Event{Session: "other"})
	if r.loop.Busy() {
		t.Fatal("an event without a match woke the loop")
	}
	_, window := r.surface.cfg.Events.Capacity()
	if r.surface.reserve(window) {
		t.Fatal("an event may overtake the loop")
	}
	if r.run(); !r.surface.reserve(window) {
		t.Error("the loop did not make room")
	}
}
