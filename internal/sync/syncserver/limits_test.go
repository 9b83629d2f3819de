package syncserver

import (
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
)

// S4: a refusal for a limit names its value and its setting.
func TestRefusalsNameTheLimit(t *testing.T) {
	f := func(change func(*Config), method, target, body, want string) {
		t.Helper()
		r := newLimitedRig(t, func(s *Surface) { s.waits.limit, s.spool = 0, serve.NewBudget(0) }, change)
		r.pushed(0, 0)
		if res := r.do(method, target, tokenA, body); res.Status < 400 || !strings.Contains(string(res.Body), want) {
			t.Errorf("%s %s: %d %s, want %q", method, target, res.Status, res.Body, want)
		}
	}
	push := func(change func(*Config), body, want string) {
		t.Helper()
		f(change, "POST", "/v1/events", body, want)
	}
	defaults := func(*Config) {}
	one, padding := pushBody(event("1", "", "x")), strings.Repeat(" ", 1<<17)
	push(func(c *Config) { c.MaxEventBytes = 20 }, one, "20 bytes (MAX_EVENT_BYTES)")
	push(func(c *Config) { c.MaxOwnerBytes = 21 }, one, "21 bytes (MAX_OWNER_BYTES)")
	push(func(c *Config) { c.MaxTotalBytes = 22 }, one, "22 bytes (MAX_TOTAL_BYTES)")
	push(func(c *Config) { c.MaxOwners = 1 }, `{"ownerId":"other","events":[]}`, "1 owners (MAX_OWNERS)")
	push(func(c *Config) { c.MaxEventsPerPush = 1 }, pushBody(event("1", "", "x"), event("2", "", "x")), "1 events (MAX_EVENTS_PER_PUSH)")
	push(func(c *Config) { c.MaxEventsPerPush, c.MaxEventBytes = 1, 1000 }, one+padding, "66536 bytes (MAX_EVENTS_PER_PUSH times MAX_EVENT_BYTES")
	push(func(c *Config) { c.MaxEventBytes = 2 << 20 }, pushBody(event("1", "", strings.Repeat("x", memoryBytes))), "268435456 bytes (fixed limit)")
	push(defaults, `{"x":`+strings.Repeat("[", 70), "64 levels (fixed limit)")
	oneStream := func(c *Config) { c.MaxStreamsPerCompact = 1 }
	f(oneStream, "POST", "/v1/streams/compact", `{"ownerId":"`+owner+`","streamIds":["a","b"]}`, "1 streams (MAX_STREAMS_PER_COMPACT)")
	f(oneStream, "POST", "/v1/streams/compact", padding, "bytes (derived from MAX_STREAMS_PER_COMPACT)")
	f(defaults, "POST", "/v1/owner/close", padding, "bytes (fixed limit)")
	f(defaults, "GET", "/v1/events/wait?ownerId="+owner, "", "0 devices are waiting (fixed limit)")
	chunk := "/v1/blobs/" + syncwire.HashString(sha256.Sum256([]byte("abcd"))) + "?ownerId=" + owner
	f(func(c *Config) { c.MaxBlobBytes = 3 }, "PUT", chunk, "abcd", "3 bytes (MAX_BLOB_BYTES)")
}

// S1: HEAD works wherever GET does.
func TestHead(t *testing.T) {
	r := newRig(t)
	r.pushed(1, 0, event("1", "", "x"))
	for _, path := range []string{"/health", "/v1/events", "/v1/events/wait", "/v1/status", "/v1/usage"} {
		res := r.do("HEAD", path+"?ownerId="+owner, tokenA, "")
		if res.Status != 200 || res.Header.Get("Content-Length") == "0" {
			t.Errorf("HEAD %s: %d %v", path, res.Status, res.Header)
		}
	}
}
