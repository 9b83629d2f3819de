package relay

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

// parkedBodyBytes bounds the bodies that arrive while their tokens are checked.
// The budget is separate, so that strangers cannot use up the publishers'.
const parkedBodyBytes = 64 << 20

// verifier makes requests wait until their signed tokens are checked, so that
// surfaces can authenticate without blocking (R615). Immutable.
type verifier struct {
	auth   *auth.Auth
	bodies *serve.Budget
}

// handlerFunc is a function as a serve.Handler.
type handlerFunc func(*serve.Exchange)

// Serve implements serve.Handler.
func (f handlerFunc) Serve(x *serve.Exchange) { f(x) }

// park reports whether the request has to wait. If so, next serves it later.
func (v verifier) park(x *serve.Exchange, next serve.Handler) bool {
	if !v.auth.HasIssuers() {
		return false
	}
	header, query := credentials(x.Head)
	tokens := v.auth.Unverified(header, query, x.Now())
	if len(tokens) == 0 {
		return false
	}
	v.verifyAll(tokens, x.Park(next, v.bodies))
	return true
}

func (v verifier) verifyAll(tokens []string, done func()) {
	if len(tokens) == 0 {
		done()
		return
	}
	v.auth.Verify(tokens[0], func(*auth.Grant, error) { v.verifyAll(tokens[1:], done) })
}

// before returns next with the wait in front. A client whose token could not be
// checked is told to retry (R616).
func (v verifier) before(next serve.Handler) handlerFunc {
	checked := handlerFunc(func(x *serve.Exchange) {
		header, query := credentials(x.Head)
		if _, err := v.auth.Authenticate(header, query, x.Now()); errors.Is(err, auth.ErrBusy) && !isProbe(x.Head, "/healthz") {
			x.RefuseBusy(err.Error())
			return
		}
		next.Serve(x)
	})
	return func(x *serve.Exchange) {
		if !v.auth.HasIssuers() || string(x.Head.Method) == "OPTIONS" {
			next.Serve(x)
		} else if !v.park(x, checked) {
			checked(x)
		}
	}
}

// verifiedOwner is an owner whose requests wait for their tokens. It refuses
// them itself, because it may not use the relay's tokens at all.
type verifiedOwner struct {
	owner
	verifier verifier
}

// Serve implements serve.Handler.
func (o verifiedOwner) Serve(x *serve.Exchange) {
	if !o.verifier.park(x, o.owner) {
		o.owner.Serve(x)
	}
}

func credentials(h *http1.Head) (authorization []byte, query string) {
	authorization, _ = h.Authorization()
	query, _ = http1.QueryValue(h.RawQuery, "access_token")
	return authorization, query
}
