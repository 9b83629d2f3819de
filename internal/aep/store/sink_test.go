package store_test

import (
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R808, R820.
func TestDeletionGoesThroughTheHistory(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.StartPost("plain", aeptest.StartOf("ann", "kept"), aeptest.StartOf("ann", "secret")).WantSoon(" 202 ")
		running := aeptest.NewHistoryRig(t, history.Config{Log: log})
		ask := func() *aeptest.Wire {
			return r.Ask("DELETE /sessions?session=secret", "Authorization: Bearer t-plain")
		}
		release, w := log.Hold(), ask()
		w.WantSilence()
		time.Sleep(history.DefaultWait)
		w.WantSoon(" 503 ", "Retry-After")
		release()
		ask().WantSoon(" 200 ", `"history":"file"`)
		for _, node := range []*aeptest.Rig{r, running, aeptest.NewHistoryRig(t, history.Config{Log: log})} {
			if got := node.StartStream("plain", "from=all&live=0", "").WantSoon("kept"); strings.Contains(got, "secret") {
				t.Errorf("replayed: %s", got)
			}
		}
	})
}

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
	t.Parallel()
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

// Covers R276, R804.
func TestAResentEventInTheHistoryHidesNoOthers(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.JoinAs("blue", aeptest.StartOf("ann", "missed"), aeptest.Notice(5, 0)) // the original of 5 has expired
		r.Settle()
		other := aeptest.NewHistoryRig(t, history.Config{Log: log})
		other.StartStream("blue", "", "Last-Event-ID: s:0:5\r\n").WantSoon(`"missed"`)
	})
}
