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
	_, window := r.Config.Events.Capacity()
	f := r.Hub.Find(auth.DefaultFleet)
	large := f.Key.Entry(parsed(t, typed(0, "progress.status", "")))
	large.SizeBytes = int32(window)
	if r.Store.Ingest(f, large) {
		t.Fatal("an event may overtake the loop")
	}
	r.run()
	if !r.Store.Ingest(f, large) {
		t.Error("the loop did not make room")
	}
}
