package aepserver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// TestStalledSocket: a socket whose kernel takes no byte for 90 s is told
// so, with its positions, and reset 5 s later, whether it reads or not (R428).
// It says something all the time, so that silence is not the reason.
// Covers R424, R430 and W24.
func TestStalledSocket(t *testing.T) {
	for name, c := range map[string]struct {
		reads  bool // again after it was given up
		answer bool // the Close
	}{"never reads": {}, "reads": {reads: true}, "reads and answers": {true, true}} {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewRig(t, 1<<20)
			w := r.Socket()
			w.Stall()
			w.Room(500) // one event and a part of the next
			r.Post(aeptest.Notice(0, 100), aeptest.Notice(1, 100), aeptest.Notice(2, 100), aeptest.Notice(3, 100))
			for range 8 {
				r.Pass(10 * time.Second)
				w.Say(`{"type":"unknown"}`)
			}
			r.Pass(10*time.Second - aeptest.Tick)
			r.WantCounts("before 90 s", 1, 1)
			r.Pass(2 * aeptest.Tick)
			r.WantCounts("after 90 s", 0, 0)
			if c.reads {
				w.Room(1 << 20)
				r.Run()
				wantFarewell(t, w.Frames(), `"backpressure"`, "close 1013 backpressure")
			}
			if c.answer {
				w.Send(aeptest.ClientFrame(relaytest.OpClose, "\x03\xf5"))
				if !w.Closed || w.Aborted {
					t.Error("the closing handshake is complete, the connection is not closed")
				}
				return
			}
			r.Pass(5 * time.Second)
			if !w.Aborted {
				t.Error("not reset after 5 s")
			}
		})
	}
}

// wantFarewell wants events, then a closing frame whose positions are those of
// the last whole event before it, then a Close (R428, R430).
func wantFarewell(t *testing.T, frames []string, reason, last string) {
	t.Helper()
	frames = slices.DeleteFunc(frames, func(f string) bool { return f == "ping" || strings.HasPrefix(f, `{"type":"ping"`) })
	n := len(frames)
	if n < 2 || frames[n-1] != last {
		t.Fatalf("frames %.600q, want %q at the end", frames, last)
	}
	seq := -1
	for _, f := range frames[:n-2] {
		e, err := relaytest.ParseEnvelope(f)
		if err != nil || int(e.SeqNumber()) != seq+1 {
			t.Fatalf("%.200s (%v) where event %d was due", f, err, seq+1)
		}
		seq++
	}
	want := fmt.Sprintf(`{"type":"closing","reason":%s,"delivered":[{"sub":"q","session":"s","epoch":0,"seq":%d}]}`, reason, seq)
	if seq < 0 || frames[n-2] != want {
		t.Errorf("R430: %s after event %d, want %s", frames[n-2], seq, want)
	}
}

// TestStalledStream: a stream whose kernel takes no byte for 90 s is reset
// and forgotten (R427); one that ever takes a byte is kept, live or replaying.
// Covers R424.
func TestStalledStream(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	r.Post(aeptest.Notice(0, 100))
	open := func(query string) *aeptest.Wire {
		w := r.Dial()
		w.Stall()
		w.Send("GET /stream?" + query + " HTTP/1.1\r\nHost: x\r\n\r\n")
		return w
	}
	dead, replay, slow, slowReplay := open(""), open("live=0&from=all"), open(""), open("live=0&from=all")
	r.Post(aeptest.Notice(1, 100))
	for range 10 {
		r.Pass(80 * time.Second)
		slow.Room(1)
		slowReplay.Room(1)
		r.Run()
	}
	if !dead.Aborted || !replay.Aborted || slow.Gone() || slowReplay.Gone() {
		t.Errorf("reset %v and %v, gone %v and %v; want the first two reset", dead.Aborted, replay.Aborted, slow.Gone(), slowReplay.Gone())
	}
	r.WantCounts("one live stream is left", 0, 1)
	if disconnects := r.Surface.Counters().Disconnects; disconnects[aepserver.ReasonStalled] != 2 {
		t.Errorf("disconnects %v", disconnects)
	}
	for _, w := range []*aeptest.Wire{slow, slowReplay} {
		w.Room(1 << 20)
		r.Run()
	}
	if got := slow.Text(); !strings.Contains(got, `"seq":1`) || !strings.Contains(got, ": ping") {
		t.Errorf("slow stream got %q", got)
	}
	if got := slowReplay.Text(); !strings.Contains(got, `"seq":0`) || !strings.HasSuffix(got, ": replay-complete\n\n\r\n0\r\n\r\n") {
		t.Errorf("slow replay got %q", got)
	}
}

// TestSocketFarewells: what is queued for at most 2 s, then closing and
// Close 1001; whoever does not finish the handshake in 2 s more is disconnected (W38).
// Covers R462.
func TestSocketFarewells(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	idle, polite, slow, dead, late := r.Socket(), r.Socket(), r.Socket(), r.Socket(), r.Upgrade()
	for _, w := range []*aeptest.Wire{slow, dead} {
		w.Stall()
		w.Room(500)
	}
	r.Post(aeptest.Notice(0, 100), aeptest.Notice(1, 100), aeptest.Notice(2, 100), aeptest.Notice(3, 100))
	r.Worker.Shutdown()
	r.Run()
	for _, w := range []*aeptest.Wire{idle, polite} {
		wantFarewell(t, w.Frames(), `"shutting-down"`, "close 1001 shutting down")
	}
	late.WantFrames("before hello", "close 1001 shutting down")
	polite.Send(aeptest.ClientFrame(relaytest.OpClose, "\x03\xe9"))
	if !polite.Closed {
		t.Error("the handshake is complete, the connection is not closed")
	}
	r.Pass(2*time.Second - aeptest.Tick)
	slow.Room(1 << 20)
	r.Run()
	got := slow.Frames()
	wantFarewell(t, got, `"shutting-down"`, "close 1001 shutting down")
	if !strings.Contains(strings.Join(got, ""), `"seq":3}`) {
		t.Errorf("what was queued did not all come: %q", got)
	}
	r.Pass(2 * aeptest.Tick)
	for name, w := range map[string]*aeptest.Wire{"idle": idle, "late": late} {
		if !w.Aborted {
			t.Errorf("R462: %s ignores the Close and is not disconnected after 2 s", name)
		}
	}
	if dead.Gone() {
		t.Error("a socket that reads nothing is disconnected before its Close had 2 s")
	}
	dead.Room(1 << 20)
	r.Run()
	got = dead.Frames()
	wantFarewell(t, got, `"shutting-down"`, "close 1001 shutting down")
	if strings.Contains(strings.Join(got, ""), `"seq":3}`) {
		t.Errorf("R462: after 2 s the rest is still sent: %q", got)
	}
	r.Pass(2 * time.Second)
	if !dead.Gone() || !slow.Gone() || r.Worker.Conns() != 0 {
		t.Errorf("R464: %d connections are left", r.Worker.Conns())
	}
}

// TestStreamFarewells: what is queued, the comment, the end; a stream that
// reads nothing is reset in time for R464, a replay ends as a live one.
// Covers R461.
func TestStreamFarewells(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	r.Post(aeptest.Notice(0, 100))
	live, old, dead := r.Stream("", "HTTP/1.1"), r.Stream("", "HTTP/1.0"), r.Stream("", "HTTP/1.1")
	replay := r.Dial()
	for _, w := range []*aeptest.Wire{dead, replay} {
		w.Stall()
	}
	replay.Send("GET /stream?live=0&from=all HTTP/1.1\r\nHost: x\r\n\r\n")
	r.Post(aeptest.Notice(1, 100))
	r.Worker.Shutdown()
	r.Run()
	if got := live.Blocks(true); len(got) != 3 || got[1] != ": shutting-down\n\n" || got[2] != "end" || !live.Finished {
		t.Errorf("live stream: %q, FIN %v", got, live.Finished)
	}
	if got := old.Blocks(false); len(got) != 2 || got[1] != ": shutting-down\n\n" || !old.Finished {
		t.Errorf("stream in HTTP/1.0: %q, FIN %v", got, old.Finished)
	}
	r.Pass(time.Second)
	replay.Room(1 << 20)
	r.Run()
	if got := replay.Text(); !strings.HasSuffix(got, ": shutting-down\n\n\r\n0\r\n\r\n") || strings.Contains(got, "replay-complete") {
		t.Errorf("unfinished replay: %q", got)
	}
	if dead.Gone() {
		t.Error("a stream has no time to read what is queued")
	}
	r.Pass(4*time.Second - aeptest.Tick)
	if !dead.Aborted || r.Worker.Conns() != 0 {
		t.Errorf("R464: %d connections are left after 5 s", r.Worker.Conns())
	}
}
