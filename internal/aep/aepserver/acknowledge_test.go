package aepserver_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R803.
func TestAnswersFollowTheAppend(t *testing.T) {
	for name, c := range map[string]struct{ frame, answer string }{
		"ping message": {aeptest.ClientFrame(relaytest.OpText, `{"type":"ping"}`), `"pong"`},
		"ping frame":   {aeptest.ClientFrame(relaytest.OpPing, ""), "\x8a\x00"},
		"close frame":  {aeptest.ClientFrame(relaytest.OpClose, "\x03\xe8"), "\x88\x02\x03\xe8"},
		"command":      {aeptest.ClientFrame(relaytest.OpText, aeptest.PauseOf("ann", "nobody")), "no-route"},
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
				w, reader, release := r.JoinAs("blue"), r.JoinAs("wall", `{"type":"subscribe"}`), log.Hold()
				w.Say(aeptest.Notice(1, 0), aeptest.Notice(2, 0))
				w.Send(c.frame)
				post := r.StartPost("blue", aeptest.Notice(3, 0))
				if !w.Handler.(interface{ OnInputEnd() bool }).OnInputEnd() {
					t.Error("a half-close drops the answer")
				}
				w.WantSilence()
				post.WantSilence()
				reader.WantSilence()
				aeptest.WantInOrder(t, reader.Answers(`{"type":"ping"}`), "pong")
				release()
				w.WantSoon(c.answer)
				post.WantSoon("HTTP/1.1 202")
				reader.WantSoon(`"seq":1`, `"seq":2`, `"seq":3`) // 2 did not wait for 1
			})
		})
	}
}

// Covers R807.
func TestAnOutageRefusesRequestsAndHoldsSockets(t *testing.T) {
	for _, budget := range []int64{128 << 10, 64 << 20} {
		synctest.Test(t, func(t *testing.T) {
			log := historytest.NewMemory()
			r := aeptest.NewHistoryRig(t, history.Config{Log: log, BudgetBytes: budget})
			w, reader, release := r.JoinAs("blue"), r.JoinAs("wall", `{"type":"subscribe"}`), log.Hold()
			post := r.StartPost("red", aeptest.Notice(1, 0))
			var events []string
			for seq := range 60 {
				events = append(events, aeptest.Notice(seq, 10_000))
			}
			w.Say(events...)
			w.Say(`{"type":"ping"}`)
			time.Sleep(13 * time.Second)
			post.WantSoon("HTTP/1.1 503", "Retry-After: 1")
			w.WantSilence()
			if n := r.Journal.Stats().WaitingBytes; n > 3*aepserver.MaxUnstoredBytes/2 {
				t.Errorf("one socket has %d bytes in the journal", n)
			}
			release()
			r.Settle()
			w.WantSoon("pong")
			reader.WantFrames("after the outage", events...)
		})
	}
}

type rejectingLog struct {
	history.Log
	err error
}

func (l rejectingLog) Append(context.Context, string, []history.Group) (uint64, error) {
	return 0, l.err
}

// Covers R812.
func TestRequestTooLargeForTheHistoryGets413(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewHistoryRig(t, history.Config{Log: rejectingLog{historytest.NewMemory(), history.ErrTooLarge}})
		r.StartPost("blue", aeptest.Notice(1, 0)).WantSoon("HTTP/1.1 413", history.ErrTooLarge.Error(), "payload-too-large")
	})
}

// Covers R803.
func TestNothingAcknowledgesAnEventThatIsNotStored(t *testing.T) {
	for _, want := range []string{"close 1013", "close 1001"} {
		synctest.Test(t, func(t *testing.T) {
			log := historytest.NewMemory()
			cfg := history.Config{Log: rejectingLog{log, history.ErrRejected}}
			if want == "close 1001" {
				cfg.Log = log
			}
			r := aeptest.NewHistoryRig(t, cfg)
			defer log.Hold()()
			w := r.JoinAs("blue")
			w.Send(aeptest.ClientFrame(relaytest.OpText, aeptest.Notice(1, 0)) + aeptest.ClientFrame(relaytest.OpPing, "") + aeptest.ClientFrame(relaytest.OpClose, "\x03\xe8"))
			r.Settle()
			r.Worker.Shutdown()
			r.Settle()
			if got := w.Answers(); !strings.Contains(got, want) || strings.Contains(got, "pong") {
				t.Errorf("got %q, want %s and no pong", got, want)
			}
		})
	}
}

// Covers R650, R803.
func TestAWaitingReplayIsRefused(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		slow := aeptest.LaggingLog{Log: log, Proceed: make(chan struct{})}
		behind := aeptest.NewHistoryRig(t, history.Config{Log: slow})
		r.StartPost("blue", aeptest.Notice(1, 0), aeptest.Notice(2, 0))
		expiring, finite := behind.StartStream("brief", "live=0", ""), behind.StartStream("blue", "live=0", "")
		w := behind.JoinAs("blue", `{"type":"subscribe","from":[{"session":"s","seq":1}]}`)
		time.Sleep(history.DefaultWait)
		expiring.WantSoon("HTTP/1.1 401")
		finite.WantSoon("HTTP/1.1 503", "Retry-After")
		w.WantSilence()
		close(slow.Proceed)
		w.WantSoon("subscribed", `"seq":2`)
	})
}
