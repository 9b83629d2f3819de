package signed

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// MaxTokenBytes bounds a token.
const MaxTokenBytes = 8 << 10

// Reasons for refusing a token. None repeats the token's text.
var (
	ErrExpired = errors.New("the token has expired")
	ErrRevoked = errors.New("the token was revoked")
	ErrTooLong = fmt.Errorf("the token is longer than %d bytes (fixed limit)", MaxTokenBytes)

	errMalformed = errors.New("the token is not a JSON Web Token signed with EdDSA, ECDSA or RSA")
	errIssuer    = errors.New("the token's issuer (iss) is not in the access file")
	errSignature = errors.New("the token's signature matches none of the issuer's keys")
	errAudience  = errors.New("the token's audience (aud) is not the one in the access file")
	errNoExpiry  = errors.New("the token has no expiry (exp)")
	errEarly     = errors.New("the token is not valid yet (nbf, iat); check the clocks")
	errNoFleet   = errors.New("the token names no fleet")
	errFleet     = errors.New("the token's issuer may not sign for this fleet")
	errNoRights  = errors.New("the token has no scope that its issuer may grant, such as " + scopePrefix + "observe")
)

// KeysError means that the token's key is unknown, but the issuer's keys may be
// out of date. A later attempt can succeed.
type KeysError struct {
	// Fetched closes when the fetch in progress ends. It is nil without one.
	Fetched <-chan struct{}
	// Cause is why the latest fetch failed, if it did. It is not for clients.
	Cause error
}

// Error implements error.
func (*KeysError) Error() string { return "the issuer's current keys are not available" }

var algorithms = []jose.SignatureAlgorithm{
	jose.EdDSA, jose.ES256, jose.ES384, jose.ES512, jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
}

// Token is a verified token, narrowed to what its issuer may grant. Immutable.
type Token struct {
	Claims
	// Until is Expires plus the issuer's clock skew.
	Until time.Time

	policy     string // of the issuer
	thumbprint string // of the key
}

// Shaped reports whether text looks like a signed token.
func Shaped(text []byte) bool { return bytes.Count(text, []byte(".")) == 2 && text[0] == 'e' }

func parse(text string) (*jose.JSONWebSignature, members, error) {
	if len(text) > MaxTokenBytes {
		return nil, nil, ErrTooLong
	}
	var m members
	jws, err := jose.ParseSignedCompact(text, algorithms)
	if err != nil || json.Unmarshal(jws.UnsafePayloadWithoutVerification(), &m) != nil {
		return nil, nil, errMalformed
	}
	return jws, m, nil
}

// Inspect returns a token's claims without verifying anything.
func Inspect(text string) (Claims, error) {
	_, m, err := parse(text)
	if err != nil {
		return Claims{}, err
	}
	return m.claims(nil)
}

// Verify checks a token. It does not wait for keys: see [KeysError].
func (s Issuers) Verify(text string, now time.Time) (*Token, error) {
	jws, m, err := parse(text)
	if err != nil {
		return nil, err
	}
	var name string
	if json.Unmarshal(m["iss"], &name) != nil || s[name] == nil {
		return nil, errIssuer
	}
	i := s[name]
	t := &Token{policy: i.policy}
	if t.Claims, err = m.claims(i.spec.Claims); err != nil {
		return nil, err
	}
	if t.thumbprint, err = i.source.verify(jws, t.IssuedAt, now); err != nil {
		return nil, err
	}
	t.Until = t.Expires.Add(i.skew)
	t.Fleet = cmp.Or(t.Fleet, i.spec.Fleet)
	if i.spec.May != nil {
		t.May = slices.DeleteFunc(t.May, func(right string) bool { return !slices.Contains(i.spec.May, right) })
	}
	if err := i.check(t, now); err != nil {
		return nil, err
	}
	return t, nil
}

// verify returns the thumbprint of the key that made a signature.
func (s *source) verify(jws *jose.JSONWebSignature, issued, now time.Time) (string, error) {
	header, state, known := jws.Signatures[0].Header, s.state.Load(), false
	for _, k := range state.keys {
		if k.id != "" && header.KeyID != "" && k.id != header.KeyID {
			continue
		}
		known = known || k.id != "" && k.id == header.KeyID
		if k.algorithm != "" && k.algorithm != header.Algorithm {
			continue
		}
		if _, err := jws.Verify(k.public); err == nil {
			return k.thumbprint, nil
		}
	}
	if known || !s.remote {
		return "", errSignature
	}
	fetched := s.refresh(now, retryInterval)
	if s.state.Load() != state { // a fetch ended meanwhile
		return s.verify(jws, issued, now)
	}
	// A token that is newer than the keys may have been signed with a newer key.
	if fetched != nil || state.err != nil || issued.After(state.at) {
		return "", &KeysError{fetched, state.err}
	}
	return "", errSignature
}

func (i *Issuer) check(t *Token, now time.Time) error {
	switch latest := now.Add(i.skew); {
	case !slices.Contains(t.Audience, i.spec.Audience):
		return errAudience
	case t.Expires.IsZero():
		return errNoExpiry
	case !now.Before(t.Until):
		return ErrExpired
	case t.NotBefore.After(latest) || t.IssuedAt.After(latest):
		return errEarly
	case i.revokes(t):
		return ErrRevoked
	case t.Fleet == "":
		return errNoFleet
	case i.spec.Fleet != "" && t.Fleet != i.spec.Fleet:
		return errFleet
	case len(t.May) == 0:
		return errNoRights
	}
	return nil
}
