package relay_test

import (
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func TestEventSourceRetriesAtConnectionCap(t *testing.T) {
	for setting, status := range map[string]int{"SLUICE_MAX_CONNS": 503, "SLUICE_MAX_CONNS_PER_IP": 429} {
		t.Run(setting, func(t *testing.T) {
			f := fixture.Start(t, map[string]string{setting: "1"})
			f.Stream(t, "", relaytest.StreamOptions{})
			const accept, noCache = "Accept: text/event-stream", "Cache-Control: no-cache"
			reason := "the limit is 1 (" + setting + ")"

			r := f.Get(t, "/stream", accept, noCache)
			wantReadable(t, "EventSource", r, 200, reason+"\n\n")
			var millis int
			if _, err := fmt.Sscanf(string(r.Body), "retry: %d\n", &millis); err != nil ||
				millis < 1000 || millis > 5000 || r.Header.Get("Content-Type") != "text/event-stream" {
				t.Errorf("EventSource got %v %q", r.Header, r.Body)
			}
			preflight := f.Request("OPTIONS", "/stream", "Access-Control-Request-Method: GET")
			wantReadable(t, "preflight", f.Do(t, "OPTIONS", preflight), 204, "")

			for what, r := range map[string]*relaytest.Response{
				"replay":           f.Get(t, "/stream?live=0", accept, noCache),
				"no Cache-Control": f.Get(t, "/stream", accept),
				"no Accept":        f.Get(t, "/stream", noCache),
				"other route":      f.Get(t, "/healthz", accept, noCache),
				"publisher":        f.PostBody(t, "application/json", "{}", accept, noCache),
			} {
				wantReadable(t, what, r, status, reason)
				if r.Header.Get("Retry-After") != "1" {
					t.Errorf("%s: no Retry-After in %v", what, r.Header)
				}
			}
		})
	}
}
