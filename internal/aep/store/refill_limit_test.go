package store_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

const (
	storedSessions = 8
	storedEvents   = 200 // of each session
)

// storedFleets returns a history of some fleets.
func storedFleets(t *testing.T, fleets ...string) historystore.Config {
	cfg := historystore.Config{Path: filepath.Join(t.TempDir(), historystore.FileName), NoSync: true}
	var batches [][]history.Record
	for n := range storedSessions {
		name := fmt.Sprint("s", n)
		for _, fleet := range fleets {
			var records []history.Record
			for seq := range storedEvents {
				text := aeptest.OfSession(name, aeptest.Typed(seq, "progress.status", ""))
				records = append(records, history.Record{Fleet: fleet, Session: name, Text: []byte(text)})
			}
			batches = append(batches, records)
		}
	}
	runNode(t, cfg, 0, batches...)
	return cfg
}

// runNode starts a node under a memory limit, stores any batches, and stops it.
func runNode(t *testing.T, cfg historystore.Config, refillBytes int64, batches ...[]history.Record) *hub.Hub {
	log, err := historystore.Open(cfg)
	fixture.NoError(t, err)
	plan := memory.NewPlan(4<<30, 0)
	plan.Refill = refillBytes
	events := stream.NewLog(256, 64<<20)
	h := hub.New(&hub.Config{
		Auth: auth.New(), Log: slog.New(slog.DiscardHandler), Events: events, Started: time.Now(), Memory: plan,
		Buffers: session.New(session.Config{EventsPerSession: 1000, Sessions: 10}, events),
	})
	node := store.New(h, "boot", store.Hooks{OnBoot: func(string) {}})
	node.Attach(nil)
	j := history.New(history.Config{Log: log})
	fixture.NoError(t, j.Start(t.Context(), node.UseJournal(j)))
	for _, records := range batches {
		done := make(chan error, 1)
		fixture.NoError(t, j.Submit(records, func(err error) { done <- err }))
		fixture.NoError(t, <-done)
	}
	fixture.NoError(t, j.Close(t.Context()))
	fixture.NoError(t, log.Close())
	return h
}

func bufferedBytes(h *hub.Hub) (bytes int64) {
	for _, f := range h.All() {
		bytes += f.Buffers.Bytes()
	}
	return bytes
}

// Covers R4480.
func TestAStartUnderALimitPacksAsItGoes(t *testing.T) {
	cfg := storedFleets(t, "blue", "red")
	log, err := historystore.Open(cfg)
	fixture.NoError(t, err)
	fixture.NoError(t, log.Clear(t.Context(), 1)) // drops the checkpoint
	fixture.NoError(t, log.Close())
	for _, from := range []string{"the whole history", "a checkpoint"} {
		h := runNode(t, cfg, 0)
		if packed, all := h.PackedBytes(), bufferedBytes(h); packed <= all/3 {
			t.Errorf("a start from %s has packed %d of %d bytes", from, packed, all)
		}
	}
}

// Covers R1609, R4496.
func TestALoweredRefillGrowsWithItsRoomAndReportsOnlyRealGaps(t *testing.T) {
	cfg := storedFleets(t, "blue", "red", auth.DefaultFleet)
	all := bufferedBytes(runNode(t, cfg, 0))
	var previous int64
	for room := all / 4; room < all; room += all / 11 {
		h := runNode(t, cfg, room)
		got := bufferedBytes(h)
		if got <= previous || got > room || got < room*9/10 {
			t.Errorf("a room of %d has restored %d bytes, and a smaller one %d", room, got, previous)
		}
		previous = got
		for _, f := range h.All() {
			wantOnlyRealGaps(t, f, h.Events.Next())
		}
	}
}

func wantOnlyRealGaps(t *testing.T, f *hub.Fleet, next stream.Pos) {
	t.Helper()
	for n := range storedSessions {
		name := fmt.Sprint("s", n)
		for seq := range int64(storedEvents) {
			after := stream.Sequence{Seq: seq}
			want := seq < storedEvents-1 && f.Buffers.Entry(name, after.Next()) == nil
			if _, gap, _ := f.Buffers.Start(name, after, next); gap != want {
				t.Fatalf("after seq %d of %s in %s, gap is %v", seq, name, f.Name, gap)
			}
		}
	}
}

// Covers R4496.
func TestTheDefaultFleetAloneIsRefilledInFull(t *testing.T) {
	cfg := storedFleets(t, auth.DefaultFleet)
	all := bufferedBytes(runNode(t, cfg, 0))
	if got := bufferedBytes(runNode(t, cfg, all/4)); got != all || all == 0 {
		t.Errorf("%d of %d bytes are restored", got, all)
	}
}
