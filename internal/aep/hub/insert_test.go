package hub_test

import (
	"bytes"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R808, R820, R822.
func TestDeletedSessionIsInNoReplay(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	r.Publish("a0 b0 a1 b1")
	r.Get("/sessions", `"session":"b"`)

	r.Delete("session=b").WantResponse(" 200 ", `{"fleet":"default","found":true,"other_fleets":[],"history":"none"}`)
	aeptest.WantInOrder(t, log.String(), "session deleted", "grant=", "fleet=default session=b client=")
	if list := r.Get("/sessions"); strings.Contains(list, `"session":"b"`) {
		t.Errorf("still listed: %s", list)
	}
	r.Get("/sessions/events?session=b", `"events":[]`)
	r.Delete("session=b").WantResponse(" 200 ", `"found":false`)
	r.Publish("b2")
	r.Reconnect("", "a:0:0").WantOutline("from the live window", "a1 b2")
	r.Reconnect("", "b:0:1").WantOutline("from the buffers", "a0 a1 b2")
}

func TestAKeptEventDoesNotKeepItsEntry(t *testing.T) {
	r := aeptest.NewRowRig(t)
	var news []*aep.Event
	r.Hub.OnNews.Store(new(hub.NewsFunc(func(_ *hub.Fleet, ev *aep.Event, _ int64) { news = append(news, ev) })))

	repeat := aeptest.Typed(3, "attention.requested", `,"data":{"prompt":"second","respond_via":["control"]}`)
	entries := map[string]weak.Pointer[stream.Entry]{}
	for _, text := range []string{
		aeptest.Typed(0, "tool.requested", `,"data":{"tool":{"name":"Bash"}}`),
		aeptest.Typed(1, "attention.requested", `,"data":{"prompt":"first"}`),
		aeptest.Typed(2, "attention.requested", `,"data":{"prompt":"second"}`),
		strings.Replace(repeat, `"e3"`, `"e2"`, 1),
		aeptest.Typed(4, "run.failed", `,"run":"other"`),
	} {
		e := r.Fleet.Key.Entry(aeptest.Parsed(t, text))
		entries[text] = weak.Make(e)
		r.Store.Ingest(r.Fleet, e)
	}
	capacity, _ := r.Config.Events.Capacity()
	for i := range capacity {
		r.Write(aeptest.Typed(len(entries)+i, "progress.status", ""))
	}

	runtime.GC()
	for text, e := range entries {
		if e.Value() != nil {
			t.Errorf("the entry is still alive: %s", text)
		}
	}
	aeptest.WantParts(t, r.RowText(r.Fleet, "s", aep.NoCeiling), "Bash", "first", "respond_via")
	if len(news) != 3 {
		t.Errorf("%d events were news, want 3", len(news))
	}
}
