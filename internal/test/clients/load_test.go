package clients

import (
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// noise returns a text that compresses badly.
func noise(size int) string {
	b := make([]byte, size*3/4)
	rand.Read(b)
	return base64.StdEncoding.EncodeToString(b)
}

// fill posts large events to a session.
func (m *team) fill(session string, count, size int) {
	m.t.Helper()
	const batch = 50
	for first := 0; first < count; first += batch {
		var events []string
		for seq := first; seq < min(first+batch, count); seq++ {
			events = append(events, relaytest.Padded(session, uint64(seq), "info", size).JSON())
		}
		req, err := http.NewRequest(http.MethodPost, "http://"+m.plain+"/events", strings.NewReader(relaytest.NDJSON(events...)))
		must(m.t, err)
		req.Header.Set("Authorization", "Bearer "+machine.people["alice"].AdapterToken)
		req.Header.Set("AEP-Version", "0.1")
		req.Header.Set("Content-Type", "application/x-ndjson")
		res, err := http.DefaultClient.Do(req)
		must(m.t, err)
		must(m.t, res.Body.Close())
		if res.StatusCode != http.StatusAccepted {
			m.t.Fatalf("posting gets %s", res.Status)
		}
	}
}

// cursorStatus returns the status that the relay reports for a cursor (R839).
func (m *team) cursorStatus(cursor string) string {
	m.t.Helper()
	r, err := relaytest.Get(m.plain, relaytest.WithToken("/cursor?cursor="+cursor, machine.people["alice"].Token), poll.Patience)
	must(m.t, err)
	return decode[struct{ State string }](m.t, r.Body).State
}

// counter is a proxy that counts the bytes which its clients take.
type counter struct {
	url      string
	received atomic.Int64
}

func startCounter(t *testing.T, relay string) *counter {
	c := new(counter)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: relay})
	proxy.Transport = &http.Transport{DisableCompression: true, DisableKeepAlives: true} // or it would inflate
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		proxy.ServeHTTP(countingWriter{w, &c.received}, r)
	}))
	t.Cleanup(server.Close)
	c.url = server.URL
	return c
}

type countingWriter struct {
	http.ResponseWriter
	written *atomic.Int64
}

func (w countingWriter) Write(b []byte) (int, error) {
	n, err := w.ResponseWriter.Write(b)
	w.written.Add(int64(n))
	return n, err
}

// Unwrap lets the proxy flush.
func (w countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
