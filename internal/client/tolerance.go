package client

import (
	"errors"
	"net/http"
	"time"
)

// rotationTime is how long a token from a file may be refused. The client's file and the
// relay's never change at the same moment.
const rotationTime = 30 * time.Second

// Tolerance decides which refusals a long-running client outlasts (R3323). Until the relay has
// served it, none: a wrong address or token must fail at once. One goroutine uses it.
type Tolerance struct {
	served       bool
	refusedSince time.Time // of the token
}

// Served records that the relay has accepted a request.
func (t *Tolerance) Served() { *t = Tolerance{served: true} }

// Outlasts reports whether to try again after a *Refusal, or after a failure of TLS such as a
// captive portal causes.
func (t *Tolerance) Outlasts(r *Relay, err error) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	if !t.served || !ok || refusal.isFromProxy() {
		return t.served
	}
	if refusal.Status != http.StatusUnauthorized || r.tokenFile == nil {
		return false
	}
	if t.refusedSince.IsZero() {
		t.refusedSince = time.Now()
	}
	return time.Since(t.refusedSince) < rotationTime
}

// isFromProxy reports whether a relay that has served the same route would not answer so. Other
// relays need not use Sluice's error bodies, so the status counts too.
func (r *Refusal) isFromProxy() bool {
	if r.Proxy || r.isPage {
		return true
	}
	switch r.Status {
	case 0, http.StatusBadRequest, http.StatusUnauthorized, http.StatusConflict, http.StatusUnprocessableEntity:
		return false
	case http.StatusForbidden:
		return r.Name == ""
	}
	return true
}
