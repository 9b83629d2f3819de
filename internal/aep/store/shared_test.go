package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func gotPong(w *aeptest.Wire) bool { return strings.Contains(w.Text(), `"pong"`) }

// waitsForCommit publishes an event from a new socket, and reports whether its pong is late.
func waitsForCommit(r *aeptest.Rig, event string) bool {
	w := r.JoinAs("blue")
	w.Say(event, aeptest.PingText)
	r.Elapse(0)
	defer r.Elapse(history.SharedWait)
	return !gotPong(w)
}

// Covers R1910.
func TestQuietSocketsOfABusyRelayShareACommit(t *testing.T) {
	aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
		first, second := r.JoinAs("blue"), r.JoinAs("red")
		for round := range uint64(4) {
			first.Say(aeptest.Routine(round), aeptest.PingText)
			r.Elapse(10 * time.Millisecond)
			second.Say(aeptest.Routine(round))
			second.Send(aeptest.ClientFrame(relaytest.OpPing, ""))
			r.Elapse(14 * time.Millisecond)
			if got := first.Text() + second.Text(); got != "" {
				t.Fatalf("answered after 24 ms: %q", got)
			}
			r.Elapse(time.Millisecond)
			if !gotPong(first) || second.Text() != "\x8a\x00" {
				t.Fatal("no pongs after 25 ms")
			}
			r.Elapse(2 * history.SharedWait)
		}
		if commits, events := r.Committed(); commits != 4 || events != 8 {
			t.Errorf("%d commits have %d events, want 4 and 8", commits, events)
		}
	})
}

// Covers R1910.
func TestAStreamOfEventsSharesCommits(t *testing.T) {
	aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
		w := r.JoinAs("blue")
		for seq := range uint64(100) {
			w.Say(aeptest.Routine(seq))
			r.Elapse(5 * time.Millisecond)
		}
		if commits, events := r.Committed(); commits != 20 || events != 100 {
			t.Errorf("%d commits have %d events, want 20 and 100", commits, events)
		}
	})
}

// Covers R1910.
func TestNothingWaitsWithoutADefaultDelay(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		r.Config.Delay = 2*history.SharedWait - time.Millisecond
		r.Surface.ShareCommits()
		r.Rush()
		if waitsForCommit(r, aeptest.Routine(1)) {
			t.Error("the event waits")
		}
	})
}

// Covers R1911.
func TestAHeldFleetDoesNotWaitForACommit(t *testing.T) {
	aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
		r.StartPost("red", aeptest.Routine(0))
		r.Rush()
		sockets := int64(r.Store.Window(true) * 3 / 2)
		for i := range uint64(sockets) {
			r.JoinAs("blue").Say(aeptest.Routine(i))
			if int64(i) == sockets/2 {
				wantHeldForEvents(r)
			}
		}
		r.Elapse(0)
		wantHeldForEvents(r, "blue")
		if _, got := r.Committed(); got < sockets/2 {
			t.Errorf("%d events are stored", got)
		}
	})
}

// Covers R1911.
func TestASocketThatAwaitsEachPongIsNotSlowedDown(t *testing.T) {
	pingFrame := func(w *aeptest.Wire) { w.Say(aeptest.PingText) }
	webSocketPing := func(w *aeptest.Wire) { w.Send(aeptest.ClientFrame(relaytest.OpPing, "")) }
	for name, c := range map[string]struct {
		events int           // before each ping
		pause  time.Duration // after each event, in which its commit can end
		ping   func(*aeptest.Wire)
	}{
		"the ping follows at once":          {1, 0, pingFrame},
		"the ping comes after the commit":   {1, 4 * time.Millisecond, pingFrame},
		"two events before each ping":       {2, 4 * time.Millisecond, pingFrame},
		"a WebSocket Ping after the commit": {1, 4 * time.Millisecond, webSocketPing},
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
				w := r.JoinAs("blue")
				seq, waits := uint64(0), 0
				for range 20 {
					for range c.events {
						seq++
						w.Say(aeptest.Routine(seq))
						if c.pause > 0 {
							r.Elapse(c.pause)
						}
					}
					c.ping(w)
					r.Elapse(0)
					if w.Text() == "" {
						waits++
						for w.Text() == "" {
							r.Elapse(time.Millisecond)
						}
					}
					r.Elapse(20 * time.Millisecond) // the round trip
				}
				if waits != store.BusyStreak {
					t.Errorf("%d pongs have waited, want %d", waits, store.BusyStreak)
				}
			})
		})
	}
}

// Covers R1912.
func TestNothingWaitsForACommitWhileAReaderWantsLowLatency(t *testing.T) {
	get := func(target string) func(*aeptest.Rig, string) *aeptest.Wire {
		return func(r *aeptest.Rig, delay string) *aeptest.Wire {
			w := r.Dial()
			w.Send("GET " + target + "access_token=t-wall&delay=" + delay + " HTTP/1.1\r\nHost: x\r\n\r\n")
			return w
		}
	}
	frame := func(typ string) func(*aeptest.Rig, string) *aeptest.Wire {
		return func(r *aeptest.Rig, delay string) *aeptest.Wire {
			return r.JoinAs("wall", fmt.Sprintf(`{"type":%q,"id":"x","delay":%q}`, typ, delay))
		}
	}
	for name, open := range map[string]func(*aeptest.Rig, string) *aeptest.Wire{
		"stream": get("/stream?"), "rows": get("/sessions?watch=1&"), "subscribe": frame("subscribe"), "watch": frame("watch"),
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
				want := func(when string, waits bool) {
					t.Helper()
					if got := waitsForCommit(r, aeptest.Routine(1)); got != waits {
						t.Errorf("%s: waits is %t", when, got)
					}
				}
				patient := open(r, "50ms")
				want("with 25 ms", true)
				lowLatency := open(r, "49ms")
				want("with 24 ms", false)
				lowLatency.Reset()
				want("after a disconnect", true)
				if name == "subscribe" || name == "watch" {
					w := open(r, "0")
					want("with 0", false)
					w.Say(`{"type":"unsubscribe","id":"x"}`)
					want("after unsubscribe", true)
				}
				patient.Reset()
				r.Settle() // the watches' goroutine ends
			})
		})
	}
}
