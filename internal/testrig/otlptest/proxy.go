package otlptest

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
)

// Page is the manual's page with the settings that the tests use.
const Page = "opentelemetry.md"

// Proxy forwards exports to a relay. It fails the test if the relay refuses
// one, or rejects a record.
type Proxy struct {
	URL string

	// Lose makes the proxy answer the next export with 503 after the relay has
	// accepted it, so that the exporter retries.
	Lose atomic.Bool

	tb    testing.TB
	relay string

	mu      sync.Mutex
	exports []export
}

type export struct {
	path   string
	header http.Header
	body   []byte
}

// StartProxy starts a proxy to the relay at a URL. It ends with the test.
func StartProxy(tb testing.TB, relay string) *Proxy {
	p := &Proxy{tb: tb, relay: relay}
	server := httptest.NewServer(http.HandlerFunc(p.serve))
	tb.Cleanup(server.Close)
	p.URL = server.URL
	return p
}

// Example returns a block of Page, with the proxy in place of the relay.
func (p *Proxy) Example(t *testing.T, heading, language string) string {
	t.Helper()
	return strings.ReplaceAll(manual.ExampleUnder(t, Page, heading, language).Text, "http://127.0.0.1:8787", p.URL)
}

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the exporter has gone
	}
	e := export{r.URL.Path, r.Header.Clone(), body}
	contentType, answer, err := p.forward(e)
	p.mu.Lock()
	p.exports = append(p.exports, e)
	p.mu.Unlock()
	if err != nil || p.Lose.Swap(false) { // the relay may be restarting
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", contentType)
	_, _ = w.Write(answer) // an exporter that is exiting may not wait for it
}

func (p *Proxy) forward(e export) (contentType string, answer []byte, err error) {
	request, err := http.NewRequest(http.MethodPost, p.relay+e.path, bytes.NewReader(e.body))
	if err != nil {
		return "", nil, err
	}
	request.Header, request.Close = e.header, true
	if e.header.Get("Content-Length") == "" {
		request.ContentLength = -1 // chunked, as the exporter sent it
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", nil, err
	}
	defer response.Body.Close()
	answer, err = io.ReadAll(response.Body)
	// A full success is an empty message.
	if response.StatusCode != http.StatusOK || strings.Trim(string(answer), "{}\n") != "" {
		p.tb.Errorf("POST %s of %d bytes: %s %q", e.path, len(e.body), response.Status, answer)
	}
	return response.Header.Get("Content-Type"), answer, err
}

func (p *Proxy) recorded() []export {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.exports)
}

// Replay sends every export so far to the relay again.
func (p *Proxy) Replay() {
	for _, e := range p.recorded() {
		if _, _, err := p.forward(e); err != nil {
			p.tb.Error(err)
		}
	}
}

// Retried reports whether the exporter has sent an export twice.
func (p *Proxy) Retried() bool {
	all, distinct := p.recorded(), map[string]bool{}
	for _, e := range all {
		distinct[string(e.body)] = true
	}
	return len(distinct) < len(all)
}

// SawHeader reports whether any export had a header with that value.
func (p *Proxy) SawHeader(name, value string) bool {
	return slices.ContainsFunc(p.recorded(), func(e export) bool { return e.header.Get(name) == value })
}

// Saw reports whether any export contains text, once it is decompressed.
func (p *Proxy) Saw(text string) bool {
	return slices.ContainsFunc(p.recorded(), func(e export) bool {
		if r, err := gzip.NewReader(bytes.NewReader(e.body)); err == nil {
			e.body, _ = io.ReadAll(r) // the relay has accepted it
		}
		return bytes.Contains(e.body, []byte(text))
	})
}
