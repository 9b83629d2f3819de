package auth

import (
	"cmp"
	"errors"
	"time"
)

// Reasons for a 401 or for ending a connection. Clients see their text.
var (
	ErrMissing = errors.New("no token was presented")
	ErrInvalid = errors.New("the token is not valid")
	ErrExpired = errors.New("the token has expired")
	ErrRevoked = errors.New("the token was revoked")
)

// Authenticate returns the grant of a request's token (R40): the header's if
// both are valid. On a relay without tokens, everybody has all rights.
//
// authorization is the trimmed Authorization header, nil if absent, and is
// borrowed until return. query is the decoded first access_token parameter, ""
// if absent or empty (R34). A wrong header with a correct query passes.
//
// Both are compared as SHA-256 digests in constant time with every listed token
// (R42). It never blocks, and allocates only for a very long query value.
func (a *Auth) Authenticate(authorization []byte, query string, now time.Time) (*Grant, error) {
	valid := a.valid.Load()
	if valid == nil {
		return openGrant, nil
	}
	var g *Grant
	err := ErrMissing
	if token, found := bearerToken(authorization); found {
		g, err = valid.lookup(digestOf(token), now)
	}
	if err == nil || query == "" {
		return g, err
	}
	var buf [queryStackBytes]byte
	if g, err = valid.lookup(digestOf(append(buf[:0], query...)), now); err != nil {
		return nil, err
	}
	return cmp.Or(g.inURL, g), nil
}

// Verify checks a token that came in a frame. It calls done once, possibly
// before it returns and possibly on another goroutine.
func (a *Auth) Verify(token string, done func(*Grant, error)) {
	done(a.Authenticate([]byte(bearerPrefix+token), "", time.Now()))
}

// Ended returns [ErrRevoked] if a reload has removed or changed a grant,
// [ErrExpired] if it has expired, and otherwise nil, also for a nil grant.
func (a *Auth) Ended(g *Grant, now time.Time) error {
	switch {
	case g == nil:
		return nil
	case a.Revoked(g.credential):
		return ErrRevoked
	case g.expired(now):
		return ErrExpired
	}
	return nil
}

// lookup returns the grant of a listed token.
func (s *tokenSet) lookup(d digest, now time.Time) (*Grant, error) {
	switch n := s.digests.match(d); {
	case n == 0:
		return nil, ErrInvalid
	case s.grants[n-1].expired(now):
		return nil, ErrExpired
	default:
		return s.grants[n-1], nil
	}
}
