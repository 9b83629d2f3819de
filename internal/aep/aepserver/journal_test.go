package aepserver_test

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/test/aeptest"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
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

type rejectingLog struct{ history.Log }

func (rejectingLog) Append(context.Context, string, []history.Group) (uint64, error) {
	return 0, history.ErrTooLarge
}

// Covers R812.
func TestRequestTooLargeForTheHistoryGets413(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewHistoryRig(t, history.Config{Log: rejectingLog{historytest.NewMemory()}})
		r.StartPost("blue", aeptest.Notice(1, 0)).WantSoon("HTTP/1.1 413", history.ErrTooLarge.Error(), "payload-too-large")
	})
}

// Covers R803.
func TestNothingAcknowledgesAnEventThatIsNotStored(t *testing.T) {
	for _, want := range []string{"close 1013", "close 1001"} {
		synctest.Test(t, func(t *testing.T) {
			log := historytest.NewMemory()
			cfg := history.Config{Log: rejectingLog{log}}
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

// The store's limits for pages of the history.
const storeMaxPageBytes, storeMinPageBytes, storePagesBytes = 1 << 20, 16 << 10, 64 << 20

// storeIndexSampling is the number of batches after which the index is measured again.
const storeIndexSampling = 256

// Covers R801, R803, R804.
func TestConsumersResumeOnAnotherNode(t *testing.T) {
	const from = `[{"session":"s","seq":2}]`
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		slow := aeptest.LaggingLog{Log: log, Proceed: make(chan struct{})}
		proceed := sync.OnceFunc(func() { close(slow.Proceed) })
		defer proceed()
		behind := aeptest.NewHistoryRig(t, history.Config{Log: slow})
		r.StartPost("red", aeptest.Notice(9, 0))
		r.StartPost("blue", aeptest.Notice(1, 0), aeptest.Notice(2, 0), aeptest.Notice(3, 0))
		restarted := aeptest.NewHistoryRig(t, history.Config{Log: log})
		var readers []*aeptest.Wire
		for _, node := range []*aeptest.Rig{behind, restarted} {
			w := node.JoinAs("blue")
			w.Say(`{"type":"subscribe","from":` + from + `}`)
			readers = append(readers, w,
				node.StartStream("blue", "from="+url.QueryEscape(from), ""),
				node.StartStream("blue", "live=0&from="+url.QueryEscape(from), ""),
				node.StartStream("blue", "", "Last-Event-ID: s:0:2\r\n"))
			aeptest.WantInOrder(t, node.AnswerToGet("blue", "/events"), r.Journal.State().Boot)
		}
		finite := behind.Dial()
		finite.Send("GET /stream?live=0&from=all&access_token=t-red HTTP/1.1\r\nHost: x\r\n\r\n")
		finite.WantSilence()
		proceed()
		finite.WantSoon(`"seq":9`, "replay-complete")
		for i, w := range readers {
			if got := w.WantSoon(`"seq":3`); strings.Contains(got, "exhausted") || strings.Count(got, `"source"`) != 1 {
				t.Errorf("reader %d got more than event 3: %q", i, got)
			}
		}
	})
}

// Covers R804.
func TestResumingFromBeforeTheHistoryReportsAGap(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.StartPost("blue", aeptest.Notice(5, 0)) // as if retention had removed the others
		r = aeptest.NewHistoryRig(t, history.Config{Log: log})
		for seq, want := range map[int]bool{3: true, 4: false} {
			got := r.StartStream("blue", "", fmt.Sprintf("Last-Event-ID: s:0:%d\r\n", seq)).WantSoon(`"seq":5`)
			if strings.Contains(got, "replay-exhausted") != want {
				t.Errorf("after %d: %q, want a gap: %t", seq, got, want)
			}
		}
	})
}

// Covers R815.
func TestAReplacedHistoryEndsConsumers(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		w, st, boot := r.JoinAs("blue", aeptest.Notice(1, 0)), r.StartStream("blue", "", ""), r.Surface.Boot()
		log.Replace()
		w.WantSoon(`"closing"`, "history-reset")
		st.WantSoon(": history-reset")
		if sessions, _, _ := r.Surface.Buffered(); sessions != 0 || r.Surface.Boot() == boot {
			t.Errorf("%d sessions and boot %q, which was %q", sessions, r.Surface.Boot(), boot)
		}
		r.StartPost("blue", aeptest.Notice(1, 0)).WantSoon("HTTP/1.1 202")
	})
}

// Covers R801.
func TestTheHistoryWaitsForLoops(t *testing.T) {
	aeptest.WithHistory(t, func(_ *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		reader := r.JoinAs("wall", `{"type":"subscribe"}`)
		window, _ := r.Config.Events.Capacity()
		var events []string
		for seq := range int(window) + 100 {
			events = append(events, aeptest.Notice(seq, 0))
		}
		r.StartPost("blue", events...).WantSoon("HTTP/1.1 202")
		reader.WantFrames("more than a window", events...)
	})
}

// Covers R644.
func TestASessionHasAnOwnerWhileItsFirstEventWaits(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		release := log.Hold()
		first := r.StartPost("ann", aeptest.StartOf("ann", "s"))
		r.StartPost("bob", aeptest.StartOf("bob", "s")).WantSoon("HTTP/1.1 403")
		release()
		first.WantSoon("HTTP/1.1 202")
		r.Hub.Find("blue").Buffers.Delete("s") // which leaves only an event that is held
		if r.Hub.Find("blue").FirstEvent("s") != nil {
			t.Error("the stored event is still held")
		}
	})
}

// Covers R276, R804.
func TestAResentEventInTheHistoryHidesNoOthers(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.JoinAs("blue", aeptest.StartOf("ann", "missed"), aeptest.Notice(5, 0)) // the original of 5 has expired
		r.Settle()
		other := aeptest.NewHistoryRig(t, history.Config{Log: log})
		other.StartStream("blue", "", "Last-Event-ID: s:0:5\r\n").WantSoon(`"missed"`)
	})
}
