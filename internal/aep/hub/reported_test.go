package hub

import (
	"strconv"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Covers R1227.
func TestReportedIDsAreBounded(t *testing.T) {
	var ids ReportedIDs
	const n = 2*minReportedIDs + 1
	for i := range n {
		ids.Add("a.otel", strconv.Itoa(i))
	}
	ids.Add("a", "0")
	if ids.Has("a.otel", "0") || !ids.Has("a.otel", strconv.Itoa(n-minReportedIDs)) || ids.Has("b.otel", strconv.Itoa(n-1)) || ids.Has("a", "0") {
		t.Errorf("wrong ids among %d", len(ids.clocks))
	}
	oldest := strconv.Itoa(n - minReportedIDs)
	if !ids.hasElsewhere("b.otel", oldest) || ids.hasElsewhere("b.otel", "0") {
		t.Error("wrong ids of other sessions")
	}
	ids.Delete("a.otel")
	if ids.Has("a.otel", oldest) || ids.hasElsewhere("a.otel", oldest) {
		t.Error("an id outlasts its session")
	}
}

// Covers R1227.
func TestTheBufferRemembersAnIDThatManyHaveFollowed(t *testing.T) {
	events := stream.NewLog(16, 1<<20)
	buffers := session.New(session.Config{EventsPerSession: 10, Sessions: 10}, events)
	h := New(&Config{Auth: auth.New(), Events: events, Buffers: buffers})
	const text = `{"aep":"0.1","id":"e","type":"run.started","time":"t","source":"x","agent":"a","session":"a.otel","seq":1}`
	ev, err := entry.ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(text)})
	if err != nil {
		t.Fatal(err)
	}
	f := h.Find(auth.DefaultFleet)
	h.Insert(f, f.Key.Entry(ev), entry.DedupeKey(ev), 1, history.Unstamped)
	f.IDs.clear()
	if !f.HoldsReported("a.otel", "x", "e") || f.HoldsReported("a.otel", "x", "other") {
		t.Error("the buffer does not decide")
	}
}
