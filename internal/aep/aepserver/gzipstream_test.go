package aepserver_test

import (
	"bufio"
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R720.
func TestStreamIsGzippedOnlyOnRequest(t *testing.T) {
	r := aeptest.NewRig(t, 64<<20)
	f := func(request string, gzipped, varies bool) {
		t.Helper()
		w := r.Dial()
		w.Send(request + "\r\nHost: x\r\n\r\n")
		got := w.Text()
		if strings.Contains(got, "Content-Encoding: gzip") != gzipped || strings.Contains(got, "Vary: Accept-Encoding") != varies {
			t.Errorf("%q answered %q", request, got)
		}
	}
	f("GET /stream HTTP/1.1\r\nAccept-Encoding: gzip", false, false)
	f("GET /stream?compress=1 HTTP/1.1\r\nAccept-Encoding: br, gzip", true, true)
	f("GET /stream?compress=1 HTTP/1.1", true, true)
	f("HEAD /stream?compress=1 HTTP/1.1", true, true)
	f("GET /stream?compress=1 HTTP/1.1\r\nAccept-Encoding: identity", false, true)
	f("GET /stream?compress=1 HTTP/1.1\r\nAccept-Encoding: gzip;q=0", false, true)
	f("GET /stream?compress=1 HTTP/1.0", false, false)
	f("GET /stream?compress=1&filter=x HTTP/1.1", false, false)
}

func gzipStreamRequest(query string) string {
	return "GET /stream?compress=1&" + query + " HTTP/1.1\r\nHost: x\r\n\r\n"
}

// Covers R721: each replay on a connection is a gzip stream of its own, wherever
// the socket's buffer fills up.
func TestGzippedReplaysShareAConnection(t *testing.T) {
	r := aeptest.NewRig(t, 64<<20)
	events := []string{aeptest.Notice(5, 2000), aeptest.Notice(6, 2000)}
	r.Post(events...)
	for room := 0; room < 2000; room += 37 {
		w := r.Dial()
		w.Room(room)
		w.Send(strings.Repeat(gzipStreamRequest(`live=0&notices=1&from=[{"session":"gone","seq":1},{"session":"s"}]`), 2))
		w.Room(simloop.Unlimited)
		r.Run()
		in := bufio.NewReader(bytes.NewReader(w.Received()))
		for range 2 {
			aeptest.WantInOrder(t, aeptest.GunzipResponse(t, in), "event: open", "event: replay-exhausted", events[0], events[1], ": replay-complete")
		}
		if n := len(w.Received()); n > 4000 {
			t.Fatalf("the replays take %d bytes, want them compressed", n)
		}
	}
}

// Covers R721: a ping overtakes queued events, and expiry drops them.
func TestGzipTrailerCoversWhatWasSent(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	streams := make([]*aeptest.Wire, 60)
	for i := range streams {
		streams[i] = r.Dial()
		streams[i].Send(gzipStreamRequest("access_token=t-brief"))
		streams[i].Room(i * 17)
	}
	for seq := 0; seq < 6; seq += 2 {
		r.AnswerToPost("blue", aeptest.Notice(seq, 500), aeptest.Notice(seq+1, 500))
	}
	r.Pass(aeptest.PingEvery + time.Second)
	for i, w := range streams {
		w.Room(i % 3 * 150)
	}
	r.Run()
	r.Worker.EndRevoked()
	var text string
	for _, w := range streams {
		w.Room(simloop.Unlimited)
		r.Run()
		text = aeptest.GunzipResponse(t, bufio.NewReader(bytes.NewReader(w.Received())))
		aeptest.WantInOrder(t, text, ": open", "\n\n: token-expired\n\n")
	}
	aeptest.WantInOrder(t, text, `"seq":1`, ": ping")
}
