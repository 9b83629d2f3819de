package aepserver_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// noticeFrames returns the frames of count events, whose seq begins at 1.
func noticeFrames(count, size int) string {
	var frames strings.Builder
	for seq := range count {
		frames.WriteString(aeptest.ClientFrame(relaytest.OpText, aeptest.Notice(seq+1, size)))
	}
	return frames.String()
}

func wantStored(r *aeptest.Rig, count int64) {
	r.T.Helper()
	if got := r.Store.Traffic().EventsIn; got != count {
		r.T.Errorf("%d events are stored, want %d", got, count)
	}
}

// Covers R2401.
func TestEventsInFlightAtAShutdownAreStored(t *testing.T) {
	for name, c := range map[string]struct {
		grant       string
		count, size int
	}{
		"a few":                     {"blue", 10, 0},
		"more than a window admits": {"blue", 1500, 0},
		"far ahead of the history":  {"blue", 8, 100_000},
		"over the grant's rate":     {"slow", 3, 0},
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
				w := r.JoinAs(c.grant)
				release := log.Hold()
				r.Surface.Seal()
				r.Worker.Shutdown()
				r.Run()
				aeptest.WantInOrder(t, w.Answers(), `"shutting-down"`, "close 1001 shutting down")

				w.Send(aeptest.ClientFrame(relaytest.OpPing, "") + aeptest.ClientFrame(relaytest.OpText, `{"type":"subscribe"}`))
				w.Say(aeptest.PauseOf("ann", "s"), "not JSON")
				w.Send(noticeFrames(c.count, c.size) + aeptest.ClientFrame(relaytest.OpClose, "\x03\xe9"))
				if !w.Handler.(interface{ OnInputEnd() bool }).OnInputEnd() {
					t.Error("a half-close drops the events that wait")
				}
				release()
				r.Settle()
				r.Alternate(func() { r.Pass(aeptest.Tick / 4) })
				wantStored(r, int64(c.count))
				w.WantFrames("after the Close frame")
				if !w.Closed {
					t.Error("the handshake is not complete")
				}
			})
		})
	}
}

// Covers R2401.
func TestAShutdownTakesEventsForTwoSeconds(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		w := r.JoinAs("blue")
		r.Worker.Shutdown()
		r.Pass(2*time.Second - aeptest.Tick)
		w.Say(aeptest.Notice(1, 0))
		r.Pass(2 * aeptest.Tick)
		if !w.Aborted {
			t.Error("events keep the socket open")
		}
		r.Settle()
		wantStored(r, 1)
	})
}

// Covers R2401.
func TestASocketThatStillReadsAtAShutdown(t *testing.T) {
	finish := func(r *aeptest.Rig, w *aeptest.Wire) string {
		w.Room(1 << 20)
		r.Run()
		return w.Answers()
	}
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		w := r.JoinAs("blue", `{"type":"subscribe"}`)
		w.Stall()
		r.StartPost("blue", aeptest.Notice(1, 0))
		r.Worker.Shutdown()
		w.Say(aeptest.Notice(2, 0), aeptest.PauseOf("ann", "s"))
		w.Send(aeptest.ClientFrame(relaytest.OpPing, ""))
		r.Settle()
		wantStored(r, 2)
		got := finish(r, w)
		aeptest.WantInOrder(t, got, `"unavailable"`, "close 1001")
		aeptest.WantInOrder(t, got, "pong", "close 1001")
	})

	r := aeptest.NewRightsRig(t)
	w := r.JoinAs("blue", `{"type":"subscribe"}`)
	w.Stall()
	r.AnswerToPost("blue", aeptest.Notice(1, 0))
	r.Worker.Shutdown()
	w.Say(aeptest.Notice(2, 0))
	w.Send(aeptest.ClientFrame(relaytest.OpPing, ""))
	if got := finish(r, w); strings.Contains(got, "pong") || !strings.Contains(got, "close 1001") {
		t.Errorf("without a history: got %q, want close 1001 and no pong", got)
	}
}
