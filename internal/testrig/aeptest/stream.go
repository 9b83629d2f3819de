package aeptest

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// Stream opens GET /stream?query; its head and first block are read.
func (r *Rig) Stream(query, version string) *Wire {
	r.T.Helper()
	w := r.Dial()
	w.Send("GET /stream?" + query + " " + version + "\r\nHost: x\r\n\r\n")
	if got := w.Text(); !strings.HasPrefix(got, "HTTP/1.1 200 ") || !strings.Contains(got, ": open boot\n") {
		r.T.Fatalf("GET /stream answered %q", got)
	}
	return w
}

// StartStream requests a stream under a grant, and settles. Each of the headers ends
// with CRLF. The response is left unread.
func (r *Rig) StartStream(name, query, headers string) *Wire {
	w := r.Dial()
	w.Send("GET /stream?access_token=t-" + name + "&" + query + " HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n")
	r.Settle()
	return w
}

// Reconnect opens an unchunked stream with a Last-Event-ID and skips its head.
func (r *Rig) Reconnect(query, id string) *Wire {
	w := r.Dial()
	w.Send("GET /stream?" + query + " HTTP/1.0\r\nHost: x\r\nLast-Event-ID: " + id + "\r\n\r\n")
	w.read = strings.Index(string(w.Received()), "\n\n") + 2
	return w
}

// Blocks reads the SSE blocks that the peer has received since it last looked,
// chunked or plain.
func (w *Wire) Blocks(chunked bool) []string {
	w.Rig.T.Helper()
	in := w.Received()[w.read:]
	w.read = len(w.Received())
	if chunked {
		var err error
		if in, err = unchunk(in); err != nil {
			w.Rig.T.Fatalf("chunks: %v", err)
		}
	}
	all := strings.SplitAfter(string(in), "\n\n")
	return slices.DeleteFunc(all, func(s string) bool { return s == "" })
}

// unchunk joins whole chunks. The last one becomes the text "end".
func unchunk(in []byte) (out []byte, err error) {
	for len(in) > 0 {
		head, rest, ok := bytes.Cut(in, []byte("\r\n"))
		var size int
		if _, err := fmt.Sscanf(string(head), "%x", &size); !ok || err != nil || len(rest) < size+2 {
			return out, io.ErrUnexpectedEOF
		}
		if size == 0 {
			return append(out, "end"...), nil
		}
		out, in = append(out, rest[:size]...), rest[size+2:]
	}
	return out, nil
}

// Outline summarises the new blocks of an unchunked stream: events as Publish names
// them, other blocks in brackets. It leaves out the warning about from (R2402).
func (w *Wire) Outline() string {
	var all []string
	for _, block := range w.Blocks(false) {
		block = strings.TrimSpace(block)
		if _, id, ok := strings.Cut(block, "\nid: "); ok {
			all = append(all, strings.Replace(id, ":0:", "", 1))
		} else if !strings.HasPrefix(block, ": warning from replays only") {
			all = append(all, "["+strings.TrimPrefix(block, ": ")+"]")
		}
	}
	return strings.Join(all, " ")
}

// WantOutline compares the wire's Outline with want.
func (w *Wire) WantOutline(what, want string) {
	w.Rig.T.Helper()
	if got := w.Outline(); got != want {
		w.Rig.T.Errorf("%s:\n got %.400q\nwant %.400q", what, got, want)
	}
}

// GunzipResponse inflates the next response, which must have a valid trailer.
func GunzipResponse(t *testing.T, in *bufio.Reader) string {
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
