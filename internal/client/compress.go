package client

import (
	"compress/gzip"
	"context"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"

	"github.com/coder/websocket"
)

// DialOptions returns the options for a WebSocket to the relay. They let a relay
// on another machine compress what it sends. The client's own messages stay
// plain, because the relay would inflate each one on a loop.
func (r *Relay) DialOptions() *websocket.DialOptions {
	o := &websocket.DialOptions{HTTPClient: r.HTTP, HTTPHeader: r.Header()}
	if !r.Local() {
		o.CompressionMode, o.CompressionThreshold = websocket.CompressionContextTakeover, math.MaxInt
	}
	return o
}

// StreamRequest makes a GET /stream that asks a relay on another machine for
// gzip. It has no Accept-Encoding, which would invite a proxy to compress and
// delay the stream. Read the response with [StreamBody].
func (r *Relay) StreamRequest(ctx context.Context, query url.Values) (*http.Request, error) {
	all := url.Values{}
	maps.Copy(all, query)
	if !r.Local() {
		all.Set("compress", "1")
	}
	return r.Request(ctx, http.MethodGet, "/stream", all, nil)
}

// StreamBody returns the text of a stream. It reads nothing before the first
// Read, so the caller's timeout also covers the gzip header. It reports the bytes
// of events as progress of the request's context.
func StreamBody(resp *http.Response) io.Reader {
	var text io.Reader = resp.Body
	if resp.Header.Get("Content-Encoding") == "gzip" {
		text = &gzipBody{body: resp.Body}
	}
	if report := progressOf(resp.Request.Context()); report != nil {
		return &observedStream{text: text, report: report}
	}
	return text
}

type gzipBody struct {
	body io.Reader
	text *gzip.Reader
}

func (g *gzipBody) Read(p []byte) (n int, err error) {
	if g.text == nil {
		if g.text, err = gzip.NewReader(g.body); err != nil {
			return 0, err
		}
	}
	return g.text.Read(p)
}
