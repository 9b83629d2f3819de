package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// The loop that polls prints each event once, however a request fails.
func TestManualPollingKeepsItsCursor(t *testing.T) {
	t.Parallel()
	r := manual.NewRunner(t, "AEP_TOKEN=a+b", "READ_TOKEN=a+b")
	r.Serve("sluice serve")
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.Rewrite("127.0.0.1:8787")})
	var requests atomic.Int64
	published := make(chan struct{})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch requests.Add(1) {
		case 2:
			select {
			case <-published:
			case <-t.Context().Done():
			}
			w.WriteHeader(http.StatusBadGateway)
		case 3: // ends within a cursor
			w.Header().Set("Content-Length", "1000")
			_, _ = io.WriteString(w, "data: {}\nid: ha")
		case 4:
			_, _ = io.WriteString(w, "<p>Down for maintenance")
		default:
			relay.ServeHTTP(w, req)
		}
	}))
	t.Cleanup(proxy.Close)
	var want []string
	publish := func(id string) {
		event := relaytest.Event{ID: id, Session: id}.JSON()
		r.Save("event.json", event)
		r.RunScript("sluice emit <event.json")
		want = append(want, event)
	}

	publish("earlier")
	source := manual.ExampleUnder(t, "reading.md", "Resuming", "sh").Text
	output := r.StartScript(strings.Replace(source, "http://127.0.0.1:8787", proxy.URL, 1), `"earlier"`)
	publish("missed")
	close(published)
	r.Await(`"missed"`, output)
	publish("later")
	r.Await(`"later"`, output)

	if got := regexp.MustCompile(`(?m)^{.*$`).FindAllString(r.Read(output), -1); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
