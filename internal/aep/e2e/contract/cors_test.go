package contract

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func wantCORS(t *testing.T, name string, r *relaytest.Response, want bool) {
	t.Helper()
	if got := r.Header.Values("Access-Control-Allow-Origin"); want != (len(got) == 1 && got[0] == "*") || !want && len(got) > 0 {
		t.Errorf("R35: %s: Access-Control-Allow-Origin %q, want it: %v", name, got, want)
	}
}

// Covers R36.
func TestPreflightNeedsNoToken(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	for _, path := range []string{"/stream", "/connections", "/events", "/.well-known/aep"} {
		r := f.Do(t, "OPTIONS", f.Request("OPTIONS", path, "Origin: https://elsewhere.example",
			"Access-Control-Request-Headers: authorization,last-event-id,cache-control,aep-version"))
		for name, want := range map[string]string{
			"Access-Control-Allow-Origin":  "*",
			"Access-Control-Allow-Methods": "GET, OPTIONS",
			"Access-Control-Allow-Headers": "authorization, accept, content-type, last-event-id",
			"Access-Control-Max-Age":       "86400",
		} {
			if got := r.Header.Get(name); got != want {
				t.Errorf("OPTIONS %s: %s is %q, want %q", path, name, got, want)
			}
		}
	}
}

// Covers R36.
func TestAPreflightLetsPagesOnlyListQuestions(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	for method, want := range map[string]string{"GET": "* 0", "POST": " ", "DELETE": " "} {
		r := f.Do(t, "OPTIONS", f.Request("OPTIONS", "/questions", "Origin: https://elsewhere.example", "Access-Control-Request-Method: "+method))
		if got := r.Header.Get("Access-Control-Allow-Origin") + " " + r.Header.Get("Access-Control-Max-Age"); got != want {
			t.Errorf("for %s, the origin and age are %q, want %q", method, got, want)
		}
	}
}

// Covers R35.
func TestCORSOnRefusals(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	r := f.Do(t, "GET", f.Request("GET", "/stream", "Origin: https://elsewhere.example"))
	if r.Status != 401 {
		t.Errorf("status %d, want 401", r.Status)
	}
	wantCORS(t, "401", r, true)
	r = f.Get(t, "/stream?filter=x", "Origin: https://elsewhere.example")
	if r.Status != 400 {
		t.Errorf("status %d, want 400", r.Status)
	}
	wantCORS(t, "R270: 400", r, true)
}
