package relay_test

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

func wantResponses(t *testing.T, f *fixture.Relay, want map[string]int64) {
	t.Helper()
	s, err := f.Server.Monitor().Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]int64{}
	for r, n := range s.Responses {
		if n > 0 {
			got[fmt.Sprintf("%s %s %d", r.Surface, r.Route, r.Status)] = n
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("responses:\n got %v\nwant %v", got, want)
	}
}

func TestResponsesAreCountedByRoute(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t)
	for _, path := range []string{"/readyz", "/secret", "/aep", "/health", "/v1/blobs/a", "/v1/blobs/b", "/v1/secret", "/xrpc/_health", "/xrpc/secret"} {
		f.Get(t, path)
	}
	bearer := "Authorization: Bearer " + f.Token
	for _, request := range []string{
		f.Request("GET", "/stream", bearer),
		f.Request("GET", "/socket", bearer, "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="),
		f.Request("POST", "/events", bearer, "AEP-Version: 0.1", "Content-Type: application/json", "Transfer-Encoding: chunked") + "no chunk\r\n",
		"no request\r\n\r\n",
	} {
		exchangeHead(t, f.Connect(t), request)
	}
	wantResponses(t, f, map[string]int64{
		"relay /readyz 200": 1, "relay other 404": 1, "relay other 400": 1,
		"aep /stream 200": 1, "aep /socket 101": 1, "aep /events 400": 1, "aepws /aep 426": 1,
		"sync /health 200": 1, "sync /v1/blobs/{hash} 400": 2, "sync other 404": 1,
		"firehose /xrpc/_health 200": 1, "firehose other 404": 1,
	})
}

func TestResponsesAtTheAddressCapAreCounted(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, map[string]string{"SLUICE_MAX_CONNS_PER_IP": "1"})
	for range 2 {
		exchangeHead(t, f.Connect(t), "GET /sessions HTTP/1.1\r\nHost: localhost\r\n\r\n")
	}
	wantResponses(t, f, map[string]int64{"aep /sessions 401": 1, "aep /sessions 429": 1})
}

// An alert on a reason that is misspelt, or absent until it occurs, stays silent.
func TestAlertedReasonsExistFromTheStart(t *testing.T) {
	t.Parallel()
	rules, err := os.ReadFile("../../docs/deploy/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	s, err := fixture.StartAllSurfaces(t, "SLUICE_PROXY_PROTOCOL", "plain", "SLUICE_TRUSTED_PROXIES", "::1").Server.Monitor().Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	uses := regexp.MustCompile(`(\w+)\{reason=~?"(.*?)"`).FindAllStringSubmatch(string(rules), -1)
	if len(uses) == 0 {
		t.Fatal("no rule selects a reason")
	}
	for _, use := range uses {
		for reason := range strings.SplitSeq(use[2], "|") {
			if _, ok := s.Metrics().Find(use[1]).Reasons[reason]; !ok {
				t.Errorf("%s has no reason %s", use[1], reason)
			}
		}
	}
}
