package contract

import (
	"runtime"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/overtls"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// A crowd returns over TLS to a node that has the events only in the history. The test measures
// the heap of the process, clients included, so it must not run in parallel.
func TestClusterSharesLargeEventsAmongACrowd(t *testing.T) {
	const crowd, eventBytes = 48, 900_000
	const maxCopies = crowd / 2
	heapBytes := func() int {
		runtime.GC()
		runtime.GC() // a sync.Pool keeps its items for one more cycle
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	overtls.Force(t)
	env := clusterEnv(natstest.Start(t, 1))
	env["SLUICE_HISTORY"] = "64MiB"
	var events []string
	for seq, size := range []int{0, eventBytes, 0, eventBytes} {
		events = append(events, relaytest.Padded("s", uint64(seq), "notice", size).JSON())
	}
	first := fixture.Start(t, env)
	first.Post(t, events...)
	fixture.NoError(t, first.Shutdown())

	f := fixture.Start(t, env)
	before := heapBytes()
	// A reader that has the first small event has a page with the large one that follows it.
	var readers []func() string
	for i := range crowd {
		var next func() string
		if i%2 == 0 {
			s := f.Stream(t, `cursor=start&show_fleet=1&filter={"session":"s"}`, relaytest.StreamOptions{RecvBytes: 128 << 10})
			next = func() string { return s.Block().Data }
		} else {
			w := f.SocketWith(t, "", relaytest.WSOptions{RecvBytes: 128 << 10})
			w.Subscribe(`{"type":"subscribe","cursor":"start","show_fleet":true,"filter":{"session":"s"}}`)
			next = w.Text
		}
		wantNextEvent(t, next, events[0])
		readers = append(readers, next)
	}
	copies := (heapBytes() - before) / eventBytes
	t.Logf("%d copies", copies)
	if copies > maxCopies {
		t.Errorf("%d readers hold %d times an event's size, want at most %d", crowd, copies, maxCopies)
	}

	for _, event := range events[1:] {
		for _, next := range readers {
			wantNextEvent(t, next, event)
		}
	}
	f.AwaitSnapshot(t, "page for each reader", func(s *admin.Snapshot) bool {
		return s.Surfaces.Find("sluice_cursor_pages_total").Value >= crowd
	})
}

// wantNextEvent skips cursors, and wants the event with the name of the default fleet.
func wantNextEvent(t *testing.T, next func() string, event string) {
	t.Helper()
	got := next()
	for got == "" || fixture.IsFrame(got, "cursor") {
		got = next()
	}
	if want := strings.TrimSuffix(event, "}") + `,"sluicefleet":"default"}`; got != want {
		t.Fatalf("got %d bytes, want %d: %.300s", len(got), len(want), got)
	}
}
