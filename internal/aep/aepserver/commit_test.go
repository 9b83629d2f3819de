package aepserver_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// padded is a routine event with that many more bytes.
func padded(seq uint64, bytes int) string {
	return strings.Replace(aeptest.Routine(seq), `{`, `{"pad":"`+strings.Repeat("x", bytes)+`",`, 1)
}

// Covers R803, R1910.
func TestEventsPassAPingThatWaits(t *testing.T) {
	for name, pings := range map[string]int{"a few pings": 3, "more than can be deferred": 3 * aepserver.MaxDeferredPongs} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
				w := r.JoinAs("blue")
				var want string
				for i := range pings {
					w.Say(aeptest.Routine(uint64(i)), fmt.Sprintf(`{"type":"ping","t":%d}`, i))
					want += string(entry.TextFrame(fmt.Appendf(nil, `{"type":"pong","t":%d}`, i)))
				}
				r.Elapse(history.SharedWait)
				if got := w.Text(); got != want {
					t.Errorf("got %q, want %q", got, want)
				}
				if commits, _ := r.Committed(); pings <= aepserver.MaxDeferredPongs && commits != 1 {
					t.Errorf("%d commits", commits)
				}
			})
		})
	}
}

// Covers R803.
func TestARefusalDoesNotOvertakeAPong(t *testing.T) {
	aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
		w := r.JoinAs("blue")
		w.Say(aeptest.Routine(1), aeptest.PingText, "{", "[", aeptest.Routine(2), aeptest.PingText)
		r.Elapse(history.SharedWait)
		types := regexp.MustCompile(`pong|error`).FindAllString(w.Text(), -1)
		if got := strings.Join(types, " "); got != "pong error error pong" {
			t.Errorf("got %s", got)
		}
	})
}

// Covers R1911.
func TestWhatEndsTheWaitForACommit(t *testing.T) {
	closeFrame := aeptest.ClientFrame(relaytest.OpClose, "\x03\xe8")
	other := func(event string) func(*aeptest.Rig, *aeptest.Wire) {
		return func(r *aeptest.Rig, _ *aeptest.Wire) { r.JoinAs("blue").Say(event) }
	}
	for name, act := range map[string]func(*aeptest.Rig, *aeptest.Wire){
		"a ping after many events": func(_ *aeptest.Rig, w *aeptest.Wire) { w.Say(padded(2, aepserver.AwaitedBytes), aeptest.PingText) },
		"a full batch":             func(_ *aeptest.Rig, w *aeptest.Wire) { w.Say(padded(2, 50<<10), padded(3, 50<<10), padded(4, 50<<10)) },
		"a refusal after a ping":   func(_ *aeptest.Rig, w *aeptest.Wire) { w.Say(aeptest.PingText, "{") },
		"input after a Ping": func(_ *aeptest.Rig, w *aeptest.Wire) {
			w.Send(aeptest.ClientFrame(relaytest.OpPing, ""))
			w.Say(aeptest.Routine(2))
		},
		"a frame":              func(_ *aeptest.Rig, w *aeptest.Wire) { w.Say(`{"type":"roster"}`) },
		"a command":            func(_ *aeptest.Rig, w *aeptest.Wire) { w.Say(aeptest.PauseOf("ann", "nobody")) },
		"a close":              func(_ *aeptest.Rig, w *aeptest.Wire) { w.Send(closeFrame) },
		"a request":            func(r *aeptest.Rig, _ *aeptest.Wire) { r.AnswerToPost("red", aeptest.Routine(1)) },
		"a replay":             func(r *aeptest.Rig, _ *aeptest.Wire) { r.Store.CatchUp(func(error) {}) },
		"a shutdown":           func(r *aeptest.Rig, _ *aeptest.Wire) { r.Surface.SealRequests() },
		"a low-latency reader": func(r *aeptest.Rig, _ *aeptest.Wire) { r.JoinAs("wall", `{"type":"subscribe","delay":"0"}`) },
		"an error":             other(strings.Replace(aeptest.Routine(2), `{`, `{"severity":"error",`, 1)),
		"an answer":            other(relaytest.Event{ID: "a", Session: "s", Seq: 2, Type: "attention.answered"}.JSON()),
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
				w := r.JoinAs("blue")
				w.Say(aeptest.Routine(1))
				r.Elapse(time.Millisecond)
				_, before := r.Committed()
				act(r, w)
				r.Elapse(0)
				if _, after := r.Committed(); before != 0 || after == 0 {
					t.Errorf("%d events were stored before, and %d after", before, after)
				}
			})
		})
	}
}

// Covers R803.
func TestAMessageThatEndsTheSocketDoesNotOvertakeAPong(t *testing.T) {
	for name, frame := range map[string]string{
		"binary":       aeptest.ClientFrame(relaytest.OpBinary, "x"),
		"too large":    "\x81\xff\x00\x00\x00\x00\x40\x00\x00\x00\x00\x00\x00\x00",
		"not masked":   "\x81\x01x",
		"invalid text": aeptest.ClientFrame(relaytest.OpText, "\xff"),
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
				w := r.JoinAs("blue")
				w.Say(aeptest.Routine(1), aeptest.PingText)
				w.Send(frame)
				r.Elapse(0)
				got := w.Text()
				pong := string(entry.TextFrame([]byte(`{"type":"pong"}`)))
				if !strings.HasPrefix(got, pong) || !strings.Contains(got, "\x88") {
					t.Errorf("got %q, want a pong and then a Close", got)
				}
			})
		})
	}
}
