package aepserver

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// noticeFrames returns the frames of count events, whose seq begins at 1.
func noticeFrames(count, size int) string {
	var frames strings.Builder
	for seq := range count {
		frames.WriteString(clientFrame(relaytest.OpText, notice(seq+1, size)))
	}
	return frames.String()
}

func (r *rig) wantStored(count int64) {
	r.t.Helper()
	if got := r.Store.Traffic().EventsIn; got != count {
		r.t.Errorf("%d events are stored, want %d", got, count)
	}
}

// Covers R2401.
func TestEventsInFlightAtAShutdownAreStored(t *testing.T) {
	for name, c := range map[string]struct {
		grant       string
		count, size int
	}{
		"a few":                     {"blue", 10, 0},
		"more than the gate admits": {"blue", 300, 0},
		"far ahead of the history":  {"blue", 8, 100_000},
		"over the grant's rate":     {"slow", 3, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
				w := r.joinAs(c.grant)
				release := log.Hold()
				r.surface.Seal()
				r.worker.Shutdown()
				r.run()
				wantInOrder(t, w.answers(), `"shutting-down"`, "close 1001 shutting down")

				w.send(clientFrame(relaytest.OpPing, "") + clientFrame(relaytest.OpText, `{"type":"subscribe"}`))
				w.say(pauseOf("ann", "s"), "not JSON")
				w.send(noticeFrames(c.count, c.size) + clientFrame(relaytest.OpClose, "\x03\xe9"))
				if !w.Handler.(interface{ OnInputEnd() bool }).OnInputEnd() {
					t.Error("a half-close drops the events that wait")
				}
				release()
				r.settle()
				r.alternate(func() { r.pass(tick / 4) })
				r.wantStored(int64(c.count))
				w.wantFrames("after the Close frame")
				if !w.Closed {
					t.Error("the handshake is not complete")
				}
			})
		})
	}
}

// Covers R2401.
func TestAShutdownTakesEventsForTwoSeconds(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, _ *historytest.Memory) {
		w := r.joinAs("blue")
		r.worker.Shutdown()
		r.pass(2*time.Second - tick)
		w.say(notice(1, 0))
		r.pass(2 * tick)
		if !w.Aborted {
			t.Error("events keep the socket open")
		}
		r.settle()
		r.wantStored(1)
	})
}

// Covers R2401.
func TestASocketThatStillReadsAtAShutdown(t *testing.T) {
	finish := func(r *rig, w *wire) string {
		w.Room(1 << 20)
		r.run()
		return w.answers()
	}
	withHistory(t, func(t *testing.T, r *rig, _ *historytest.Memory) {
		w := r.joinAs("blue", `{"type":"subscribe"}`)
		w.Stall()
		r.startPost("blue", notice(1, 0))
		r.worker.Shutdown()
		w.say(notice(2, 0), pauseOf("ann", "s"))
		w.send(clientFrame(relaytest.OpPing, ""))
		r.settle()
		r.wantStored(2)
		got := finish(r, w)
		wantInOrder(t, got, `"unavailable"`, "close 1001")
		wantInOrder(t, got, "pong", "close 1001")
	})

	r := newRightsRig(t)
	w := r.joinAs("blue", `{"type":"subscribe"}`)
	w.Stall()
	r.answerToPost("blue", notice(1, 0))
	r.worker.Shutdown()
	w.say(notice(2, 0))
	w.send(clientFrame(relaytest.OpPing, ""))
	if got := finish(r, w); strings.Contains(got, "pong") || !strings.Contains(got, "close 1001") {
		t.Errorf("without a history: got %q, want close 1001 and no pong", got)
	}
}
