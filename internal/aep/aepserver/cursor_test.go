package aepserver_test

import (
	"bufio"
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R831 and R832.
func TestCursorIsNeverRefused(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.PublishAs("blue", "a0")
		readers := []*aeptest.CursorClient{
			r.CursorStream("blue", "cursor=nonsense"), r.CursorStream("blue", "since=tuesday"),
			r.CursorStream("blue", "cursor=start", "Last-Event-ID: a:0:0"), r.CursorSocket("blue", `"cursor":7`),
		}
		r.PublishAs("blue", "a1")
		for i, c := range readers {
			c.Want(fmt.Sprint("reader ", i), "[unreadable] a1")
		}
		r.StartStream("blue", "cursor=now&from=all", "").WantSoon(" 400 ", "from cannot be combined")
		aeptest.WantInOrder(t, r.JoinAs("blue").Answers(`{"type":"subscribe","since":"1h","from":"all"}`), "invalid-filter")
	})
}

// Covers R831 and R836.
func TestSinceGoesByTheTimeOfStoring(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.PublishAs("blue", "a0")
		r.Store.Tick()
		time.Sleep(time.Hour)
		between := time.Now().UTC().Format(time.RFC3339)
		east := time.Now().In(time.FixedZone("", 2*60*60)).Format(time.RFC3339)
		r.PublishAs("blue", "a1")
		r.CursorStream("blue", "since="+between).Want("a time", "a1")
		r.CursorStream("blue", "since="+east).Want("R1554: a plus that is not escaped", "a1")
		r.CursorSocket("blue", `"since":"1999-01-01T00:00:00Z"`).Want("before the log began", "a0 a1")
	})
	now := time.Unix(1e9, 0)
	if got, ok := aepserver.ParseSince("2d", now); !ok || now.Sub(got) != 48*time.Hour {
		t.Errorf("2d before %v is %v", now, got)
	}
}

// Covers R834 and R835.
func TestHeartbeatsMoveANarrowReader(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		readers := []*aeptest.CursorClient{
			r.CursorStream("blue", `cursor=now&filter={"session":"x"}`),
			r.CursorSocket("blue", `"cursor":"now","filter":{"session":"x"}`),
		}
		last := r.PublishAs("blue", "a0")
		r.Pass(aeptest.PingEvery)
		for _, c := range readers {
			if c.Want("nothing matches", ""); c.Cursor != last {
				t.Errorf("socket %t is at %s, want %s", c.IsSocket, c.Cursor, last)
			}
		}
	})
}

// Covers R835.
func TestSocketHasOneCursor(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.PublishAs("blue", "a0")
		c := r.CursorSocket("blue", `"cursor":"now"`).Want("now", "")
		aeptest.WantInOrder(t, c.Answers(`{"type":"subscribe","id":"2","cursor":"now"}`), "limit-exceeded")
		c.Say(`{"type":"subscribe","id":"2","filter":{"session":"b"}}`)
		r.PublishAs("blue", "b0")
		c.Want("beside a plain subscription", "b0 b0")
		c.Say(`{"type":"subscribe","id":"q","cursor":"start"}`)
		c.Want("replaced", "a0 b0")
		r.PublishAs("blue", "b1")
		c.Want("both go on", "b1 b1")
	})
}

// Covers R830 with R702 and R720.
func TestCursorReadersShareTheirBytes(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		first := r.PublishAs("blue", "a0")
		var streams []*aeptest.Wire
		for i := range 6 {
			w := r.Dial()
			w.Send(gzipStreamRequest("access_token=t-blue&cursor=" + []string{"now", "start", first}[i%3]))
			streams = append(streams, w)
		}
		r.Settle()
		before := r.Worker.Set().Stats().Compressed
		event := aeptest.Notice(0, 2000)
		r.StartPost("blue", event)
		if groups, compressed := r.Worker.Set().Groups(), r.Worker.Set().Stats().Compressed-before; groups != 1 || compressed != 1 {
			t.Errorf("%d groups and %d compressions, want one of each", groups, compressed)
		}
		r.Worker.Shutdown()
		r.Settle()
		for _, w := range streams {
			aeptest.WantInOrder(t, aeptest.GunzipResponse(t, bufio.NewReader(bytes.NewReader(w.Received()))), "data: "+event+"\nid: "+r.Store.Head().String())
		}
	})
}

// Covers R838.
func TestPongHasACursorOnRequest(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		const hello = `{"type":"hello","versions":["0.1"],"role":"emitter","capabilities":{"experimental":{"cursor":true}}}`
		asks := &aeptest.CursorClient{Wire: r.SocketWith("t-writer", hello), IsSocket: true}
		asks.Say(relaytest.Event{Session: "a"}.JSON(), `{"type":"ping"}`)
		asks.Want("an emitter", "")
		r.PublishAs("blue", "b0")
		r.CursorStream("blue", "cursor="+asks.Cursor).Want("after the pong's cursor", "b0")
		if got := r.JoinAs("blue").Answers(`{"type":"ping"}`); strings.Contains(got, "cursor") {
			t.Errorf("without asking: %s", got)
		}
	})
}
