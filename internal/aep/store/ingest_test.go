package store_test

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func TestLargeEventWakesTheLoopsThatItWaitsFor(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	r.Dial().Send("GET /stream?filter=%7B%22session%22%3A%22mine%22%7D HTTP/1.1\r\nHost: x\r\n\r\n")
	aeptest.IngestInto(t, r.Surface, auth.DefaultFleet, relaytest.Event{Session: "other"})
	if r.Loop.Busy() {
		t.Fatal("an event without a match woke the loop")
	}
	_, window := r.Config.Events.Capacity()
	f := r.Hub.Find(auth.DefaultFleet)
	large := f.Key.Entry(aeptest.Parsed(t, aeptest.Typed(0, "progress.status", "")))
	large.SizeBytes = int32(window)
	if r.Store.Ingest(f, large) {
		t.Fatal("an event may overtake the loop")
	}
	r.Run()
	if !r.Store.Ingest(f, large) {
		t.Error("the loop did not make room")
	}
}
