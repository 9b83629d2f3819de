package aepserver

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

const pingText = `{"type":"ping"}`

// withSharedCommits runs a test on a node with a history and a default delay of 250 ms.
func withSharedCommits(t *testing.T, test func(*testing.T, *rig)) {
	t.Helper()
	withHistory(t, func(t *testing.T, r *rig, _ *historytest.Memory) {
		r.Config.Delay = 250 * time.Millisecond
		r.surface.ShareCommits()
		test(t, r)
	})
}

// elapse lets d go by for both the journal and the loop. With 0, they do what is due.
func (r *rig) elapse(d time.Duration) {
	for ; ; d -= time.Millisecond {
		for range 4 {
			r.run()
			synctest.Wait()
		}
		if d <= 0 {
			return
		}
		time.Sleep(time.Millisecond)
		r.clock.Advance(time.Millisecond)
	}
}

func (w *wire) gotPong() bool { return strings.Contains(w.text(), `"pong"`) }

// waits publishes an event from a new socket, and reports whether its pong is late.
func (r *rig) waits(event string) bool {
	w := r.joinAs("blue")
	w.say(event, pingText)
	r.elapse(0)
	defer r.elapse(history.SharedWait)
	return !w.gotPong()
}

// Covers R1910.
func TestQuietSocketsShareACommit(t *testing.T) {
	withSharedCommits(t, func(t *testing.T, r *rig) {
		first, second := r.joinAs("blue"), r.joinAs("red")
		for round := range uint64(4) {
			first.say(routine(round), pingText)
			r.elapse(10 * time.Millisecond)
			second.say(routine(round))
			second.send(clientFrame(relaytest.OpPing, ""))
			r.elapse(14 * time.Millisecond)
			if got := first.text() + second.text(); got != "" {
				t.Fatalf("answered after 24 ms: %q", got)
			}
			r.elapse(time.Millisecond)
			if !first.gotPong() || second.text() != "\x8a\x00" {
				t.Fatal("no pongs after 25 ms")
			}
			r.elapse(2 * history.SharedWait)
		}
		if stats := r.journal.Stats(); stats.Batches != 4 || stats.Records != 8 {
			t.Errorf("%d commits have %d events, want 4 and 8", stats.Batches, stats.Records)
		}
	})
}

// padded is a routine event with that many more bytes.
func padded(seq uint64, bytes int) string {
	return strings.Replace(routine(seq), `{`, `{"pad":"`+strings.Repeat("x", bytes)+`",`, 1)
}

// Covers R1910.
func TestAStreamOfEventsSharesCommits(t *testing.T) {
	withSharedCommits(t, func(t *testing.T, r *rig) {
		w := r.joinAs("blue")
		for seq := range uint64(100) {
			w.say(routine(seq))
			r.elapse(5 * time.Millisecond)
		}
		if stats := r.journal.Stats(); stats.Batches != 20 || stats.Records != 100 {
			t.Errorf("%d commits have %d events, want 20 and 100", stats.Batches, stats.Records)
		}
	})
}

// Covers R803, R1910.
func TestEventsPassAPingThatWaits(t *testing.T) {
	for name, pings := range map[string]int{"a few pings": 3, "more than can be owed": 3 * maxOwedPongs} {
		t.Run(name, func(t *testing.T) {
			withSharedCommits(t, func(t *testing.T, r *rig) {
				w := r.joinAs("blue")
				var want string
				for i := range pings {
					w.say(routine(uint64(i)), fmt.Sprintf(`{"type":"ping","t":%d}`, i))
					want += string(entry.TextFrame(fmt.Appendf(nil, `{"type":"pong","t":%d}`, i)))
				}
				r.elapse(history.SharedWait)
				if got := w.text(); got != want {
					t.Errorf("got %q, want %q", got, want)
				}
				if commits := r.journal.Stats().Batches; pings <= maxOwedPongs && commits != 1 {
					t.Errorf("%d commits", commits)
				}
			})
		})
	}
}

// Covers R803.
func TestARefusalDoesNotOvertakeAPong(t *testing.T) {
	withSharedCommits(t, func(t *testing.T, r *rig) {
		w := r.joinAs("blue")
		w.say(routine(1), pingText, "{", "[", routine(2), pingText)
		r.elapse(history.SharedWait)
		types := regexp.MustCompile(`pong|error`).FindAllString(w.text(), -1)
		if got := strings.Join(types, " "); got != "pong error error pong" {
			t.Errorf("got %s", got)
		}
	})
}

// Covers R1910.
func TestNothingWaitsWithoutADefaultDelay(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, _ *historytest.Memory) {
		r.Config.Delay = 2*history.SharedWait - time.Millisecond
		r.surface.ShareCommits()
		if r.waits(routine(1)) {
			t.Error("the event waits")
		}
	})
}

// Covers R1911.
func TestWhatEndsTheWaitForACommit(t *testing.T) {
	closeFrame := clientFrame(relaytest.OpClose, "\x03\xe8")
	other := func(event string) func(*rig, *wire) {
		return func(r *rig, _ *wire) { r.joinAs("blue").say(event) }
	}
	for name, act := range map[string]func(*rig, *wire){
		"a ping after many events": func(_ *rig, w *wire) { w.say(padded(2, awaitedBytes), pingText) },
		"a full batch":             func(_ *rig, w *wire) { w.say(padded(2, 50<<10), padded(3, 50<<10), padded(4, 50<<10)) },
		"a refusal after a ping":   func(_ *rig, w *wire) { w.say(pingText, "{") },
		"input after a Ping":       func(_ *rig, w *wire) { w.send(clientFrame(relaytest.OpPing, "")); w.say(routine(2)) },
		"a frame":                  func(_ *rig, w *wire) { w.say(`{"type":"roster"}`) },
		"a command":                func(_ *rig, w *wire) { w.say(pauseOf("ann", "nobody")) },
		"a close":                  func(_ *rig, w *wire) { w.send(closeFrame) },
		"a request":                func(r *rig, _ *wire) { r.answerToPost("red", routine(1)) },
		"a replay":                 func(r *rig, _ *wire) { r.Store.CatchUp(func(error) {}) },
		"a shutdown":               func(r *rig, _ *wire) { r.surface.SealRequests() },
		"a low-latency reader":     func(r *rig, _ *wire) { r.joinAs("wall", `{"type":"subscribe","delay":"0"}`) },
		"an error":                 other(strings.Replace(routine(2), `{`, `{"severity":"error",`, 1)),
		"an answer":                other(relaytest.Event{ID: "a", Session: "s", Seq: 2, Type: "attention.answered"}.JSON()),
	} {
		t.Run(name, func(t *testing.T) {
			withSharedCommits(t, func(t *testing.T, r *rig) {
				w := r.joinAs("blue")
				w.say(routine(1))
				r.elapse(time.Millisecond)
				before := r.journal.Stats().Records
				act(r, w)
				r.elapse(0)
				if after := r.journal.Stats().Records; before != 0 || after == 0 {
					t.Errorf("%d events were stored before, and %d after", before, after)
				}
			})
		})
	}
}

// Covers R1911.
func TestAHeldFleetDoesNotWaitForACommit(t *testing.T) {
	withSharedCommits(t, func(t *testing.T, r *rig) {
		r.startPost("red", routine(0))
		const sockets = 100 // more than a gate admits
		for i := range uint64(sockets) {
			r.joinAs("blue").say(routine(i))
			if i == sockets/2 {
				r.wantHeldForEvents()
			}
		}
		r.elapse(0)
		r.wantHeldForEvents("blue")
		if got := r.journal.Stats().Records; got < sockets/2 {
			t.Errorf("%d events are stored", got)
		}
	})
}

// Covers R1911.
func TestASocketThatAwaitsEachPongIsNotSlowedDown(t *testing.T) {
	pingFrame := func(w *wire) { w.say(pingText) }
	webSocketPing := func(w *wire) { w.send(clientFrame(relaytest.OpPing, "")) }
	for name, c := range map[string]struct {
		events int           // before each ping
		pause  time.Duration // after each event, in which its commit can end
		ping   func(*wire)
	}{
		"the ping follows at once":          {1, 0, pingFrame},
		"the ping comes after the commit":   {1, 4 * time.Millisecond, pingFrame},
		"two events before each ping":       {2, 4 * time.Millisecond, pingFrame},
		"a WebSocket Ping after the commit": {1, 4 * time.Millisecond, webSocketPing},
	} {
		t.Run(name, func(t *testing.T) {
			withSharedCommits(t, func(t *testing.T, r *rig) {
				w := r.joinAs("blue")
				seq, waits := uint64(0), 0
				for range 20 {
					for range c.events {
						seq++
						w.say(routine(seq))
						if c.pause > 0 {
							r.elapse(c.pause)
						}
					}
					c.ping(w)
					r.elapse(0)
					if w.text() == "" {
						waits++
						for w.text() == "" {
							r.elapse(time.Millisecond)
						}
					}
					r.elapse(20 * time.Millisecond) // the round trip
				}
				if waits != store.BusyStreak {
					t.Errorf("%d pongs have waited, want %d", waits, store.BusyStreak)
				}
			})
		})
	}
}

// Covers R803.
func TestAMessageThatEndsTheSocketDoesNotOvertakeAPong(t *testing.T) {
	for name, frame := range map[string]string{
		"binary":       clientFrame(relaytest.OpBinary, "x"),
		"too large":    "\x81\xff\x00\x00\x00\x00\x40\x00\x00\x00\x00\x00\x00\x00",
		"not masked":   "\x81\x01x",
		"invalid text": clientFrame(relaytest.OpText, "\xff"),
	} {
		t.Run(name, func(t *testing.T) {
			withSharedCommits(t, func(t *testing.T, r *rig) {
				w := r.joinAs("blue")
				w.say(routine(1), pingText)
				w.send(frame)
				r.elapse(0)
				got := w.text()
				pong := string(entry.TextFrame([]byte(`{"type":"pong"}`)))
				if !strings.HasPrefix(got, pong) || !strings.Contains(got, "\x88") {
					t.Errorf("got %q, want a pong and then a Close", got)
				}
			})
		})
	}
}

// Covers R1912.
func TestNothingWaitsForACommitWhileAReaderWantsLowLatency(t *testing.T) {
	get := func(target string) func(*rig, string) *wire {
		return func(r *rig, delay string) *wire {
			w := r.dial()
			w.send("GET " + target + "access_token=t-wall&delay=" + delay + " HTTP/1.1\r\nHost: x\r\n\r\n")
			return w
		}
	}
	frame := func(typ string) func(*rig, string) *wire {
		return func(r *rig, delay string) *wire {
			return r.joinAs("wall", fmt.Sprintf(`{"type":%q,"id":"x","delay":%q}`, typ, delay))
		}
	}
	for name, open := range map[string]func(*rig, string) *wire{
		"stream": get("/stream?"), "rows": get("/sessions?watch=1&"), "subscribe": frame("subscribe"), "watch": frame("watch"),
	} {
		t.Run(name, func(t *testing.T) {
			withSharedCommits(t, func(t *testing.T, r *rig) {
				want := func(when string, waits bool) {
					t.Helper()
					if got := r.waits(routine(1)); got != waits {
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
					w.say(`{"type":"unsubscribe","id":"x"}`)
					want("after unsubscribe", true)
				}
				patient.Reset()
				r.settle() // the watches' goroutine ends
			})
		})
	}
}

// Covers R1027, R1913.
func TestTheWaitForACommitCountsTowardsTheDelay(t *testing.T) {
	withSharedCommits(t, func(t *testing.T, r *rig) {
		reader, w := r.joinAs("wall", `{"type":"subscribe","delay":"100ms"}`), r.joinAs("blue")
		w.say(routine(1))
		r.elapse(50 * time.Millisecond)
		delayedReaders{reader}.want("after half of the delay", "")
		r.elapse(50 * time.Millisecond)
		delayedReaders{reader}.want("after the delay", "e1")
	})
}
