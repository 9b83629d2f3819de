package aepserver

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// The store's limits for pages of the history.
const storeMaxPageBytes, storeMinPageBytes, storePagesBytes = 1 << 20, 16 << 10, 64 << 20

// storeIndexSampling is the number of batches after which the index is measured again.
const storeIndexSampling = 256

// storeRoomRetry is how often the store looks for room in a full window.
const storeRoomRetry = 50 * time.Millisecond

// withHistory runs a test on a node with an empty log, in simulated time.
func withHistory(t *testing.T, test func(*testing.T, *rig, *historytest.Memory)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		log := historytest.NewMemory()
		test(t, newHistoryRig(t, history.Config{Log: log}), log)
	})
}

// newHistoryRig is newRightsRig with a journal. Call it inside synctest.Test.
func newHistoryRig(t *testing.T, cfg history.Config) *rig {
	t.Helper()
	r := newRightsRig(t)
	cfg.Logger = r.Config.Log
	j := history.New(cfg)
	r.journal = j
	if err := j.Start(t.Context(), r.surface.UseJournal(j)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = j.Close(t.Context()) })
	return r
}

// settle lets the journal and the loop take turns for a simulated second.
func (r *rig) settle() { r.alternate(func() { r.pass(storeRoomRetry) }) }

// alternate runs the journal for a second of the bubble's clock, and loop between its steps.
func (r *rig) alternate(loop func()) {
	for range 20 {
		time.Sleep(storeRoomRetry)
		synctest.Wait()
		loop()
	}
}

func (r *rig) startPost(name string, events ...string) *wire {
	w, body := r.dial(), relaytest.NDJSON(events...)
	w.send(postHead(fmt.Sprintf("Authorization: Bearer t-%s\r\nContent-Length: %d", name, len(body))) + body)
	r.settle()
	return w
}

func (r *rig) startStream(name, query, headers string) *wire {
	w := r.dial()
	w.send("GET /stream?access_token=t-" + name + "&" + query + " HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n")
	r.settle()
	return w
}

func (w *wire) wantSilence() {
	w.r.t.Helper()
	w.r.settle()
	if got := w.text(); got != "" {
		w.r.t.Errorf("answered too early: %.300q", got)
	}
}

func (w *wire) wantSoon(parts ...string) string {
	w.r.t.Helper()
	w.r.settle()
	got := w.text()
	wantInOrder(w.r.t, got, parts...)
	return got
}

// Covers R803.
func TestAnswersFollowTheAppend(t *testing.T) {
	for name, c := range map[string]struct{ frame, answer string }{
		"ping message": {clientFrame(relaytest.OpText, `{"type":"ping"}`), `"pong"`},
		"ping frame":   {clientFrame(relaytest.OpPing, ""), "\x8a\x00"},
		"close frame":  {clientFrame(relaytest.OpClose, "\x03\xe8"), "\x88\x02\x03\xe8"},
		"command":      {clientFrame(relaytest.OpText, pauseOf("ann", "nobody")), "no-route"},
	} {
		t.Run(name, func(t *testing.T) {
			withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
				w, reader, release := r.joinAs("blue"), r.joinAs("wall", `{"type":"subscribe"}`), log.Hold()
				w.say(notice(1, 0), notice(2, 0))
				w.send(c.frame)
				post := r.startPost("blue", notice(3, 0))
				if !w.Handler.(interface{ OnInputEnd() bool }).OnInputEnd() {
					t.Error("a half-close drops the answer")
				}
				w.wantSilence()
				post.wantSilence()
				reader.wantSilence()
				wantInOrder(t, reader.answers(`{"type":"ping"}`), "pong")
				release()
				w.wantSoon(c.answer)
				post.wantSoon("HTTP/1.1 202")
				reader.wantSoon(`"seq":1`, `"seq":2`, `"seq":3`) // 2 did not wait for 1
			})
		})
	}
}

// Covers R807.
func TestAnOutageRefusesRequestsAndHoldsSockets(t *testing.T) {
	for _, budget := range []int64{128 << 10, 64 << 20} {
		synctest.Test(t, func(t *testing.T) {
			log := historytest.NewMemory()
			r := newHistoryRig(t, history.Config{Log: log, BudgetBytes: budget})
			w, reader, release := r.joinAs("blue"), r.joinAs("wall", `{"type":"subscribe"}`), log.Hold()
			post := r.startPost("red", notice(1, 0))
			var events []string
			for seq := range 60 {
				events = append(events, notice(seq, 10_000))
			}
			w.say(events...)
			w.say(`{"type":"ping"}`)
			time.Sleep(13 * time.Second)
			post.wantSoon("HTTP/1.1 503", "Retry-After: 1")
			w.wantSilence()
			if n := r.journal.Stats().WaitingBytes; n > 3*maxUnstoredBytes/2 {
				t.Errorf("one socket has %d bytes in the journal", n)
			}
			release()
			r.settle()
			w.wantSoon("pong")
			reader.wantFrames("after the outage", events...)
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
		r := newHistoryRig(t, history.Config{Log: rejectingLog{historytest.NewMemory()}})
		r.startPost("blue", notice(1, 0)).wantSoon("HTTP/1.1 413", history.ErrTooLarge.Error(), "payload-too-large")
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
			r := newHistoryRig(t, cfg)
			defer log.Hold()()
			w := r.joinAs("blue")
			w.send(clientFrame(relaytest.OpText, notice(1, 0)) + clientFrame(relaytest.OpPing, "") + clientFrame(relaytest.OpClose, "\x03\xe8"))
			r.settle()
			r.worker.Shutdown()
			r.settle()
			if got := w.answers(); !strings.Contains(got, want) || strings.Contains(got, "pong") {
				t.Errorf("got %q, want %s and no pong", got, want)
			}
		})
	}
}

// laggingLog delivers nothing until proceed is closed.
type laggingLog struct {
	history.Log
	proceed chan struct{}
}

func (l laggingLog) Follow(ctx context.Context, from uint64, deliver func(uint64, [][]byte) error) error {
	<-l.proceed
	return l.Log.Follow(ctx, from, deliver)
}

// Covers R801, R803, R804.
func TestConsumersResumeOnAnotherNode(t *testing.T) {
	const from = `[{"session":"s","seq":2}]`
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		slow := laggingLog{log, make(chan struct{})}
		proceed := sync.OnceFunc(func() { close(slow.proceed) })
		defer proceed()
		behind := newHistoryRig(t, history.Config{Log: slow})
		r.startPost("red", notice(9, 0))
		r.startPost("blue", notice(1, 0), notice(2, 0), notice(3, 0))
		restarted := newHistoryRig(t, history.Config{Log: log})
		var readers []*wire
		for _, node := range []*rig{behind, restarted} {
			w := node.joinAs("blue")
			w.say(`{"type":"subscribe","from":` + from + `}`)
			readers = append(readers, w,
				node.startStream("blue", "from="+url.QueryEscape(from), ""),
				node.startStream("blue", "live=0&from="+url.QueryEscape(from), ""),
				node.startStream("blue", "", "Last-Event-ID: s:0:2\r\n"))
			wantInOrder(t, node.answerToGet("blue", "/events"), r.journal.State().Boot)
		}
		finite := behind.dial()
		finite.send("GET /stream?live=0&from=all&access_token=t-red HTTP/1.1\r\nHost: x\r\n\r\n")
		finite.wantSilence()
		proceed()
		finite.wantSoon(`"seq":9`, "replay-complete")
		for i, w := range readers {
			if got := w.wantSoon(`"seq":3`); strings.Contains(got, "exhausted") || strings.Count(got, `"source"`) != 1 {
				t.Errorf("reader %d got more than event 3: %q", i, got)
			}
		}
	})
}

// Covers R804.
func TestResumingFromBeforeTheHistoryReportsAGap(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		r.startPost("blue", notice(5, 0)) // as if retention had removed the others
		r = newHistoryRig(t, history.Config{Log: log})
		for seq, want := range map[int]bool{3: true, 4: false} {
			got := r.startStream("blue", "", fmt.Sprintf("Last-Event-ID: s:0:%d\r\n", seq)).wantSoon(`"seq":5`)
			if strings.Contains(got, "replay-exhausted") != want {
				t.Errorf("after %d: %q, want a gap: %t", seq, got, want)
			}
		}
	})
}

// Covers R815.
func TestAReplacedHistoryEndsConsumers(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		w, st, boot := r.joinAs("blue", notice(1, 0)), r.startStream("blue", "", ""), r.surface.Boot()
		log.Replace()
		w.wantSoon(`"closing"`, "history-reset")
		st.wantSoon(": history-reset")
		if sessions, _, _ := r.surface.Buffered(); sessions != 0 || r.surface.Boot() == boot {
			t.Errorf("%d sessions and boot %q, which was %q", sessions, r.surface.Boot(), boot)
		}
		r.startPost("blue", notice(1, 0)).wantSoon("HTTP/1.1 202")
	})
}

// Covers R801.
func TestTheHistoryWaitsForLoops(t *testing.T) {
	withHistory(t, func(_ *testing.T, r *rig, _ *historytest.Memory) {
		reader := r.joinAs("wall", `{"type":"subscribe"}`)
		window, _ := r.Config.Events.Capacity()
		var events []string
		for seq := range int(window) + 100 {
			events = append(events, notice(seq, 0))
		}
		r.startPost("blue", events...).wantSoon("HTTP/1.1 202")
		reader.wantFrames("more than a window", events...)
	})
}

// Covers R644.
func TestASessionHasAnOwnerWhileItsFirstEventWaits(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		release := log.Hold()
		first := r.startPost("ann", startOf("ann", "s"))
		r.startPost("bob", startOf("bob", "s")).wantSoon("HTTP/1.1 403")
		release()
		first.wantSoon("HTTP/1.1 202")
		r.Hub.Find("blue").Buffers.Delete("s") // which leaves only an event that is held
		if r.Hub.Find("blue").FirstEvent("s") != nil {
			t.Error("the stored event is still held")
		}
	})
}

// Covers R276, R804.
func TestAResentEventInTheHistoryHidesNoOthers(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		r.joinAs("blue", startOf("ann", "missed"), notice(5, 0)) // the original of 5 has expired
		r.settle()
		other := newHistoryRig(t, history.Config{Log: log})
		other.startStream("blue", "", "Last-Event-ID: s:0:5\r\n").wantSoon(`"missed"`)
	})
}

// Covers R650, R803.
func TestAWaitingReplayIsRefused(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		slow := laggingLog{log, make(chan struct{})}
		behind := newHistoryRig(t, history.Config{Log: slow})
		r.startPost("blue", notice(1, 0), notice(2, 0))
		expiring, finite := behind.startStream("brief", "live=0", ""), behind.startStream("blue", "live=0", "")
		w := behind.joinAs("blue", `{"type":"subscribe","from":[{"session":"s","seq":1}]}`)
		time.Sleep(history.DefaultWait)
		expiring.wantSoon("HTTP/1.1 401")
		finite.wantSoon("HTTP/1.1 503", "Retry-After")
		w.wantSilence()
		close(slow.proceed)
		w.wantSoon("subscribed", `"seq":2`)
	})
}
