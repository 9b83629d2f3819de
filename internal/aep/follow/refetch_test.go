package follow

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// R424a: what the relay shed, or dropped in an overrun, is fetched from its
// buffers: behind a hole that was given up, at the start of a session, and in a
// session never seen. The events' own times are old, as those of a file are.
func TestFetchesWhatWasShed(t *testing.T) {
	const last = 10 + 2*maxAbove
	held := map[string]int64{"holed": last, "headless": 3, "unseen": 1}
	send := func(b *block, session string, from, to int64) {
		for seq := from; seq <= to; seq++ {
			b.event(fmt.Sprint(session, seq), session, uint64(seq))
		}
	}
	// A reader that has stalled may be cut off without a notice.
	for word, stall := range map[string]time.Duration{": shed 14": 0, ": overrun": 0, ": ping": time.Nanosecond} {
		s := startScript(t, func(n int64, b *block, r *http.Request) {
			b.say(": open x")
			if n == 1 {
				send(b, "holed", 0, 0)
				send(b, "holed", 10, last)
				send(b, "headless", 3, 3)
				if b.say(word); word != ": shed 14" {
					return
				}
			}
			var from []wire
			_ = json.Unmarshal([]byte(r.URL.Query().Get("from")), &from) // none at first
			for _, p := range from {
				send(b, p.Session, p.Seq+1, held[p.Session])
			}
			if n > 1 {
				send(b, "end", 0, 0)
			}
			b.hold()
		}, func(_ int64, b *block, _ *http.Request) {
			for session, to := range held {
				send(b, session, 0, to)
			}
		})
		c := newCollector()
		r := startFollow(t, Options{Relay: at(t, s.addr()), stall: stall}, c)
		c.awaitID(t, "end0")
		if err := r.end(t); err != nil {
			t.Error(err)
		}
		for session, to := range held {
			for seq := range to + 1 {
				if id := fmt.Sprint(session, seq); c.ids[id] != 1 {
					t.Errorf("%s: %s came %d times", word, id, c.ids[id])
				}
			}
		}
	}
}

// A position goes back only as far as the events since are remembered, and they
// stay remembered through a long replay.
func TestRefetchRepeatsNothing(t *testing.T) {
	c, m := newCollector(), newMemory(100)
	f := &follower{sink: c, tracks: newTracks(4, m.put), memory: m}
	take := func(from, to int64) {
		for seq := from; seq <= to; seq++ {
			if err := f.takeLive([]byte(relaytest.Event{ID: fmt.Sprint(seq), Session: "s", Seq: uint64(seq)}.JSON())); err != nil {
				t.Fatal(err)
			}
		}
	}
	take(0, 0)
	take(2, 500) // number 1 never existed
	take(1000, 1020)
	f.refetch()
	take(f.tracks.lowest("s").done.seq+1, 1020)
	if len(c.all) != 1020 || len(c.ids) != 1020 {
		t.Errorf("%d events, %d distinct, want 1020", len(c.all), len(c.ids))
	}
}

// An old event of a session never seen may be history, or may have been shed.
func TestRefetchReportsOldEvents(t *testing.T) {
	s := startScript(t, func(n int64, b *block, _ *http.Request) {
		b.say(": open x")
		if b.event(fmt.Sprint("live", n), fmt.Sprint("live", n), 0); n == 1 {
			b.say(": shed 2")
		}
		b.hold()
	}, func(_ int64, b *block, _ *http.Request) {
		for seq := range uint64(2) {
			b.say("data: " + relaytest.Event{ID: fmt.Sprint(seq), Session: "old", Seq: seq, Time: "2001-01-01T00:00:00Z"}.JSON())
		}
	})
	c := newCollector()
	r := startFollow(t, Options{Relay: at(t, s.addr())}, c)
	c.awaitID(t, "live2")
	if err := r.end(t); err != nil {
		t.Error(err)
	}
	if got := strings.Join(c.lines(), "\n"); !strings.Contains(got, "skipped 2 older events") || c.events() != 2 {
		t.Errorf("got:\n%s", got)
	}
}
