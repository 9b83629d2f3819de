package aepserver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	needHello = `{"type":"error","code":"hello-required","detail":"the first message must be hello","temporary":false}`
	lateHello = `{"type":"error","code":"hello-required","detail":"the first message must be hello","temporary":true}`
)

// TestSocketIsPingedAtIntervals: a frame with the time and a protocol ping each 25
// s after hello, the first on a step of 5 s (R4561). A peer whose stack answers the latter and which
// says nothing else stays for good (R331).
// Covers R330.
func TestSocketIsPingedAtIntervals(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	w := r.Upgrade()
	r.Pass(9 * time.Second)
	w.Say(aeptest.HelloText)
	if got := w.Frames(); len(got) != 1 || !strings.HasPrefix(got[0], `{"type":"hello"`) {
		t.Fatalf("R307: first frames %q, want the hello", got)
	}
	for i := range 40 {
		wait := 25 * time.Second
		if i == 0 {
			wait -= 4 * time.Second // the hello came 4 s after a step
		}
		r.Pass(wait - aeptest.Tick)
		w.WantFrames(fmt.Sprintf("before ping %d", i))
		r.Pass(aeptest.Tick)
		got := w.Frames()
		if len(got) != 2 || got[1] != "ping" {
			t.Fatalf("ping %d: frames %q", i, got)
		}
		var ms int64
		if _, err := fmt.Sscanf(got[0], `{"type":"ping","t":%d}`, &ms); err != nil {
			t.Fatalf("ping %d: %s: %v", i, got[0], err)
		}
		if off := r.Clock.Now().Sub(time.UnixMilli(ms)); off < 0 || off > aeptest.Tick {
			t.Errorf("ping %d: t is %v off", i, off)
		}
		w.Send(aeptest.ClientFrame(relaytest.OpPong, ""))
	}
	r.WantCounts("after 1,000 s", 1, 0)
}

// TestStreamPings: a live stream gets a comment each 25 s, a replay that
// its reader holds up gets none.
// Covers R274.
func TestStreamPings(t *testing.T) {
	for _, version := range []string{"HTTP/1.1", "HTTP/1.0"} {
		r := aeptest.NewRig(t, 1<<20)
		chunked := version == "HTTP/1.1"
		live, replay := r.Stream("", version), r.Dial()
		r.Post(aeptest.Notice(0, 1000))
		replay.Stall()
		replay.Send("GET /stream?live=0&from=all HTTP/1.1\r\nHost: x\r\n\r\n")
		if got := live.Blocks(chunked); len(got) != 1 || !strings.HasPrefix(got[0], "event: progress.status\n") {
			t.Fatalf("live event: %q", got)
		}
		for i := range 3 { // a stall of 90 s would end the replay
			r.Pass(25*time.Second - aeptest.Tick)
			if got := live.Blocks(chunked); len(got) != 0 {
				t.Errorf("%s, before ping %d: %q", version, i, got)
			}
			r.Pass(aeptest.Tick)
			if got := live.Blocks(chunked); len(got) != 1 || got[0] != ": ping\n\n" {
				t.Errorf("%s, ping %d: %q", version, i, got)
			}
		}
		replay.Room(1 << 20)
		r.Run()
		if got := replay.Text(); strings.Contains(got, ": ping") || !strings.Contains(got, ": replay-complete") {
			t.Errorf("replay: %q", got)
		}
	}
}

// TestHelloDeadline: 10 s from the upgrade for a complete hello, whatever
// else comes; the first frame is the error (R307), and all that counts the
// connection goes at once (R334). Covers R308, R3300 and W24.
func TestHelloDeadline(t *testing.T) {
	hello := aeptest.ClientFrame(relaytest.OpText, aeptest.HelloText)
	const badJSON = `{"type":"error","code":"bad-json"`
	for name, c := range map[string]struct {
		chatter func(i int) string // sent each second
		answer  string             // that begins each frame before the deadline
		answers int
	}{
		"silent":          {func(int) string { return "" }, "", 0},
		"trickling hello": {func(i int) string { return hello[i : i+1] }, "", 0},
		"protocol pings":  {func(int) string { return aeptest.ClientFrame(relaytest.OpPing, "x") }, "pong x", 9},
		"protocol pongs":  {func(int) string { return aeptest.ClientFrame(relaytest.OpPong, "x") }, "", 0},
		"bad JSON":        {func(int) string { return aeptest.ClientFrame(relaytest.OpText, "{") }, badJSON, 9},
	} {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewRig(t, 1<<20)
			w := r.Upgrade()
			for i := range 9 {
				r.Pass(time.Second)
				w.Send(c.chatter(i))
			}
			r.Pass(time.Second - aeptest.Tick)
			before := w.Frames()
			if len(before) != c.answers || slices.ContainsFunc(before, func(f string) bool { return !strings.HasPrefix(f, c.answer) }) {
				t.Errorf("R307: before the deadline: %q, want %d of %q", before, c.answers, c.answer)
			}
			r.WantCounts("before the deadline", 1, 0)
			r.Pass(2 * aeptest.Tick)
			w.WantFrames("at the deadline", lateHello, "close 1002 hello required")
			r.WantCounts("at the deadline", 0, 0)
			r.Pass(2*time.Second - 2*aeptest.Tick)
			if w.Gone() {
				t.Error("the peer has no time to answer the Close")
			}
			r.Pass(3 * aeptest.Tick)
			if !w.Gone() {
				t.Error("a peer that does not answer the Close stays")
			}
		})
	}
}

// Covers R3300.
func TestAnotherMessageBeforeHelloIsRefusedForGood(t *testing.T) {
	w := aeptest.NewRig(t, 1<<20).Upgrade()
	w.Send(aeptest.ClientFrame(relaytest.OpText, `{"type":"ping"}`))
	w.WantFrames("after a ping", needHello, "close 1002 hello required")
}

// TestHelloInTime: a hello that is complete within 10 s is in time, and the
// deadline is over with it.
// Covers R308.
func TestHelloInTime(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	w := r.Upgrade()
	hello := aeptest.ClientFrame(relaytest.OpText, aeptest.HelloText)
	w.Send(hello[:20])
	r.Pass(10*time.Second - aeptest.Tick)
	w.Send(hello[20:])
	w.Frames()
	r.Pass(20 * time.Second) // no ping yet (R4561)
	w.WantFrames("after hello")
	r.WantCounts("after hello", 1, 0)
}

// TestSilentPeerIsClosed: a peer from which nothing has come for 90 s is told its
// positions, closed with 1001, and disconnected if it does not answer. Covers R331 and W24.
func TestSilentPeerIsClosed(t *testing.T) {
	for name, heard := range map[string]string{
		"nothing":       "",
		"protocol pong": aeptest.ClientFrame(relaytest.OpPong, ""),
		"protocol ping": aeptest.ClientFrame(relaytest.OpPing, ""),
		"pong frame":    aeptest.ClientFrame(relaytest.OpText, `{"type":"pong","t":1}`),
		"a message":     aeptest.ClientFrame(relaytest.OpText, `{"type":"unknown"}`),
		"bad JSON":      aeptest.ClientFrame(relaytest.OpText, `{`),
		"half a frame":  aeptest.ClientFrame(relaytest.OpText, `{"type":"pong","t":1}`)[:5],
	} {
		for _, at := range []time.Duration{1 * time.Second, 30 * time.Second, 89 * time.Second} {
			t.Run(fmt.Sprint(name, " ", at), func(t *testing.T) {
				r := aeptest.NewRig(t, 1<<20)
				w := r.Socket()
				r.Post(aeptest.Notice(7, 10))
				if heard != "" {
					r.Pass(at)
					w.Send(heard)
				}
				r.Pass(90*time.Second - 2*aeptest.Tick)
				for _, f := range w.Frames() {
					if strings.HasPrefix(f, "close") || strings.Contains(f, `"closing"`) {
						t.Fatalf("closed too early: %s", f)
					}
				}
				r.WantCounts("before the end of patience", 1, 1)
				r.Pass(3 * aeptest.Tick)
				got := w.Frames()
				if n := len(got); n < 2 || !strings.HasPrefix(got[n-1], "close 1001") ||
					!strings.HasPrefix(got[n-2], `{"type":"closing","reason":"`) ||
					!strings.HasSuffix(got[n-2], `"delivered":[{"sub":"q","session":"s","epoch":0,"seq":7}]}`) {
					t.Errorf("R430: frames %q, want closing with positions and Close 1001", got)
				}
				r.WantCounts("closed", 0, 0)
				r.Pass(2*time.Second + 2*aeptest.Tick)
				if !w.Aborted {
					t.Error("not dropped")
				}
			})
		}
	}
}
