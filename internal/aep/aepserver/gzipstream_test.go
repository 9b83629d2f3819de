package aepserver

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
)

// Covers R720.
func TestStreamIsGzippedOnlyOnRequest(t *testing.T) {
	r := newRig(t, 64<<20)
	f := func(request string, gzipped, varies bool) {
		t.Helper()
		w := r.dial()
		w.send(request + "\r\nHost: x\r\n\r\n")
		got := w.text()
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

// gunzipResponse inflates the next response, which must have a valid trailer.
func gunzipResponse(t *testing.T, in *bufio.Reader) string {
	t.Helper()
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		t.Fatal(err)
	}
	z, err := gzip.NewReader(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(z)
	if err != nil {
		t.Fatalf("%v after %.300q", err, text)
	}
	return string(text)
}

// Covers R721: each replay on a connection is a gzip stream of its own, wherever
// the socket's buffer fills up.
func TestGzippedReplaysShareAConnection(t *testing.T) {
	r := newRig(t, 64<<20)
	events := []string{notice(5, 2000), notice(6, 2000)}
	r.post(events...)
	for room := 0; room < 2000; room += 37 {
		w := r.dial()
		w.Room(room)
		w.send(strings.Repeat(gzipStreamRequest(`live=0&notices=1&from=[{"session":"gone","seq":1},{"session":"s"}]`), 2))
		w.Room(simloop.Unlimited)
		r.run()
		in := bufio.NewReader(bytes.NewReader(w.Received()))
		for range 2 {
			wantInOrder(t, gunzipResponse(t, in), "event: open", "event: replay-exhausted", events[0], events[1], ": replay-complete")
		}
		if n := len(w.Received()); n > 4000 {
			t.Fatalf("the replays take %d bytes, want them compressed", n)
		}
	}
}

// Covers R721: a ping overtakes queued events, and expiry drops them.
func TestGzipTrailerCoversWhatWasSent(t *testing.T) {
	r := newRightsRig(t)
	streams := make([]*wire, 60)
	for i := range streams {
		streams[i] = r.dial()
		streams[i].send(gzipStreamRequest("access_token=t-brief"))
		streams[i].Room(i * 17)
	}
	for seq := 0; seq < 6; seq += 2 {
		r.answerToPost("blue", notice(seq, 500), notice(seq+1, 500))
	}
	r.pass(pingEvery + time.Second)
	for i, w := range streams {
		w.Room(i % 3 * 150)
	}
	r.run()
	r.worker.EndRevoked()
	var text string
	for _, w := range streams {
		w.Room(simloop.Unlimited)
		r.run()
		text = gunzipResponse(t, bufio.NewReader(bytes.NewReader(w.Received())))
		wantInOrder(t, text, ": open", "\n\n: token-expired\n\n")
	}
	wantInOrder(t, text, `"seq":1`, ": ping")
}
