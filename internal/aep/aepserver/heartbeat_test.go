package aepserver_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

func helloWithHeartbeat(millis string) string {
	return `{"type":"hello","versions":["0.1"],"capabilities":{"experimental":{"heartbeat_ms":` + millis + `}}}`
}

func sendGet(r *aeptest.Rig, target, headers string) *aeptest.Wire {
	w := r.Dial()
	w.Send("GET " + target + " HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n")
	return w
}

func wantOccurrences(t *testing.T, text, part string, want int) {
	t.Helper()
	if got := strings.Count(text, part); got != want {
		t.Errorf("%q occurs %d times, want %d: %.600q", part, got, want, text)
	}
}

// Covers R3303, R3304.
func TestHeartbeatsComeAsConfirmed(t *testing.T) {
	f := func(asked, confirmed string, pings int) {
		t.Run(asked, func(t *testing.T) {
			r := aeptest.NewRig(t, 1<<20)
			socket := r.Upgrade()
			hello := socket.Answers(helloWithHeartbeat(asked))
			stream := sendGet(r, "/stream?cursor=now&show_fleet=1&heartbeat_ms="+asked, "")
			head := stream.Text()
			if confirmed == "" {
				aeptest.WantParts(t, hello, `"heartbeat_ms":25000}`)
				wantOccurrences(t, head, "Sluice-Heartbeat-Ms", 0)
				aeptest.WantParts(t, head, ": warning heartbeat_ms is ignored")
			} else {
				aeptest.WantParts(t, hello, `"heartbeat_ms":`+confirmed+"}")
				aeptest.WantParts(t, head, "Sluice-Heartbeat-Ms: "+confirmed+"\r", "Expose-Headers: Sluice-Show-Fleet, Sluice-Heartbeat-Ms")
				wantOccurrences(t, head, "warning", 0)
			}
			r.Pass(25 * time.Second)
			wantOccurrences(t, socket.Answers(), `"type":"ping"`, pings)
			text := stream.Text()
			wantOccurrences(t, text, ": ping", pings)
			wantOccurrences(t, text, "id: ", 1)
		})
	}
	f("5000", "5000", 5)
	f("0", "1000", 25)
	f("1e9", "25000", 1)
	f("true", "", 1)
}

// Covers R3303.
func TestAWatchGetsTheShorterHeartbeat(t *testing.T) {
	for asked, pings := range map[string]int{"2000": 7, "25000": 1} {
		synctest.Test(t, func(t *testing.T) {
			r := aeptest.NewRig(t, 1<<20)
			socket := r.Upgrade()
			socket.Say(helloWithHeartbeat(asked), `{"type":"watch"}`)
			stream := sendGet(r, "/sessions?watch=1&heartbeat_ms="+asked, "")
			r.SettleNow()
			r.Pass(14 * time.Second)
			wantOccurrences(t, socket.Answers(), `"type":"ping"`, pings)
			wantOccurrences(t, stream.Text(), `"type":"ping"`, pings)
		})
	}
}

// Covers R3304.
func TestASocketThatIsHeldBackGetsHeartbeats(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		defer log.Hold()()
		w := r.SocketWith("t-blue", helloWithHeartbeat("1000"))
		w.Send(noticeFrames(8, 100_000))
		r.Pass(3 * time.Second)
		wantStored(r, 0)
		wantOccurrences(t, w.Answers(), `"type":"ping"`, 3)
	})
}

// stuckLog finishes no read.
type stuckLog struct{ history.Log }

func (stuckLog) Read(ctx context.Context, _, _ uint64, _ int) (history.Slice, error) {
	<-ctx.Done()
	return history.Slice{}, ctx.Err()
}

// Covers R3304.
func TestAReaderThatWaitsForTheHistoryGetsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewHistoryRig(t, history.Config{Log: stuckLog{historytest.NewMemory()}})
		r.StartPost("blue", aeptest.Notice(1, 0)).WantSoon(" 202 ")
		for _, live := range []string{"0", "1"} {
			w := r.StartStream("blue", "cursor=start&heartbeat_ms=5000&live="+live, "")
			r.Pass(10 * time.Second)
			text := w.Text()
			wantOccurrences(t, text, "data:", 0)
			wantOccurrences(t, text, ": ping", 2)
		}
	})
}
