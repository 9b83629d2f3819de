package syncserver

import "testing"

// Covers S6.
func TestResponsesAreNotCached(t *testing.T) {
	r := newRig(t, func(*Config) {})
	r.pushed(1, 0, event("1", "", "x"))
	for path, status := range map[string]int{"/v1/events": 200, "/v1/status": 200, "/v1/usage": 200, "/health": 200, "/v1/none": 404} {
		res := r.do("GET", path+query, tokenA, "")
		if got := res.Header.Get("Cache-Control"); res.Status != status || got != "no-store" {
			t.Errorf("%s: %d with Cache-Control %q, want %d with no-store", path, res.Status, got, status)
		}
	}
}
