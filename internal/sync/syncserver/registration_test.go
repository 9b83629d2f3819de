package syncserver

import (
	"crypto/sha256"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const registrationToken = "0123456789abcdef"

// registering holds the requests that can create an owner.
var registering = map[string]func(r *rig, base, id string) *relaytest.Response{
	"push": func(r *rig, base, id string) *relaytest.Response {
		return r.do("POST", base+"/v1/events", tokenA, strings.ReplaceAll(pushBody(event("1", "", "x")), owner, id))
	},
	"empty push": func(r *rig, base, id string) *relaytest.Response {
		return r.do("POST", base+"/v1/events", tokenA, `{"ownerId":"`+id+`","events":[]}`)
	},
	"upload": func(r *rig, base, id string) *relaytest.Response {
		return r.do("PUT", base+"/v1/blobs/"+syncwire.HashString(sha256.Sum256([]byte("a")))+"?ownerId="+id, tokenA, "a")
	},
}

// Covers S54.
func TestRegistrationNeedsToken(t *testing.T) {
	const right = "/register/" + registrationToken
	for name, send := range registering {
		r := newRig(t, func(c *Config) {
			c.Registration, c.RegistrationToken, c.BasePaths = RegisterToken, registrationToken, []string{"/b"}
		})
		others := []string{"", "/b", "/register/wrong", "/b" + right + "0"}
		for _, base := range others {
			r.want(name+base, send(r, base, owner), 403, "registration_refused")
		}
		r.unknown(name)
		r.want(name, send(r, right, owner), 200, "")
		r.want(name, send(r, "/b"+right, "second"), 200, "")
		for _, base := range others {
			r.want(name+" of a known owner at "+base, send(r, base, owner), 200, "")
		}
		r.want("another owner's data", r.do("GET", right+"/v1/events?ownerId="+owner, tokenB, ""), 401, "unauthorized")
	}
}

// Covers S54.
func TestNobodyRegisters(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Registration, c.RegistrationToken = RegisterNobody, registrationToken })
	for name, send := range registering {
		r.want(name, send(r, "/register/"+registrationToken, owner), 403, "registration_refused")
	}
	unfinished := head("POST", "/v1/events", tokenA, "Content-Length: 1000") + `{"ownerId":"` + owner + `","events":[`
	r.want("before the body ends", r.raw("POST", unfinished), 403, "registration_refused")
	r.unknown("after the refusals")
}

// Covers S55.
func TestLimitsPerAddress(t *testing.T) {
	f := func(change func(*Config), kind, stillAllowed, want string) {
		t.Helper()
		r := newRig(t, change)
		r.want(kind, registering[kind](r, "", "first"), 200, "")
		res := registering[kind](r, "", owner)
		r.want(kind, res, 503, "busy")
		if wait, _ := strconv.Atoi(res.Header.Get("Retry-After")); wait < 2 || !strings.Contains(string(res.Body), want) {
			t.Errorf("%s: Retry-After %d and %s, want %q", kind, wait, res.Body, want)
		}
		r.unknown(kind)
		r.want(stillAllowed, registering[stillAllowed](r, "", "first"), 200, "")
	}
	f(func(c *Config) { c.PushesPerMinute = 1 }, "push", "upload", "1 per minute (SYNC_PUSHES_PER_MINUTE)")
	f(func(c *Config) { c.UploadsPerMinute = 1 }, "upload", "push", "1 per minute (SYNC_UPLOADS_PER_MINUTE)")
	for kind := range registering {
		f(func(c *Config) { c.RegistrationsPerHour = 1 }, kind, kind, "1 per hour (SYNC_REGISTRATIONS_PER_HOUR)")
	}
}

// Covers S55.
func TestUnfinishedUploadIsNotCounted(t *testing.T) {
	r := newRig(t, func(c *Config) { c.UploadsPerMinute, c.MaxBlobBytes = 1, 1 })
	target := "/v1/blobs/" + syncwire.HashString(sha256.Sum256(nil)) + "?ownerId=" + owner
	r.want("too large", r.do("PUT", target, tokenA, "ab"), 413, "blob_too_large")
	r.want("the next upload", registering["upload"](r, "", owner), 200, "")
}
