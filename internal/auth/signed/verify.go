package signed

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// MaxTokenBytes bounds a token.
const MaxTokenBytes = 8 << 10

// maxExpirySeconds is when the year 9999 has ended in every time zone. Some issuers use its
// end for "never", also rounded up or in local time. Any time since 1978 exceeds it if it is
// written in milliseconds.
const maxExpirySeconds = 253_402_300_800 + 12*60*60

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
	errFarExpiry = errors.New("the token's expiry (exp) is after the year 9999; give it in seconds, not milliseconds")
	errEarly     = errors.New("the token is not valid yet (nbf, iat); check the clocks")
	errNoFleet   = errors.New("the token names no fleet")
	errFleet     = errors.New("the token's issuer may not sign for this fleet")
	errDefault   = errors.New("a mapped claim yields the fleet default only if its issuer's fleet or fleets in the access file names that fleet")
	errSubject   = errors.New("the token's subject (sub) is not among its issuer's subjects in the access file")
)

// KeysError means that no key verifies the token, but the issuer's keys may be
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
	jose.EdDSA, ed25519Algorithm, jose.ES256, jose.ES384, jose.ES512, jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
}

// Token is a verified token, narrowed to what its issuer may grant. Its exported
// fields are immutable.
type Token struct {
	Claims
	// Until is Expires plus the issuer's clock skew.
	Until time.Time
	// Workload says that the issuer lists its subject (R900) or its namespace.
	Workload bool
	// Sub is the claim sub itself. Subject may come from another claim, which users choose.
	Sub string

	policy     policy // of the issuer
	thumbprint string // of the key
	payload    []byte // the claims as JSON; without the signature, they make no token
	accepted   atomic.Pointer[acceptance]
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
	var spec IssuerSpec
	r, readErr := m.read(&spec)
	c, err := r.under(&spec, "")
	return c, cmp.Or(readErr, err)
}

// Verify checks a token. It does not wait for keys: see [KeysError].
func (s Issuers) Verify(text string, now time.Time) (*Token, error) {
	jws, m, err := parse(text)
	if err != nil {
		return nil, err
	}
	tables := s[m.text("iss")]
	if len(tables) == 0 {
		return nil, errIssuer
	}
	sub := m.text("sub") // not claims.sub, which may be a name that users choose
	n := tableFor(tables, sub)
	i := tables[max(n, 0)]
	r, readErr := m.read(&i.spec)
	// The signature comes first, so that a forged token cannot probe for the
	// subjects and fleets of the access file.
	thumbprint, err := i.source.verify(jws, r.IssuedAt, now)
	switch {
	case err != nil:
		return nil, err
	case n < 0 && slices.ContainsFunc(tables, func(i *Issuer) bool { return i.spec.Namespaces != nil }):
		return nil, errNamespace
	case n < 0:
		return nil, errSubject
	}
	c, fleetErr := r.under(&i.spec, sub)
	if err := cmp.Or(readErr, fleetErr, i.checkAudience(&c), i.checkTimes(&c, now), i.checkGrant(&c, sub)); err != nil {
		return nil, err
	}
	t := &Token{
		Claims: c, Until: c.Expires.Add(i.skew), Workload: i.spec.isForWorkloads(), Sub: sub,
		policy: i.policy, thumbprint: thumbprint, payload: jws.UnsafePayloadWithoutVerification(),
	}
	t.accepted.Store(&acceptance{n, i.serial, r})
	return t, nil
}

// verify returns the thumbprint of the key that made a signature.
func (s *source) verify(jws *jose.JSONWebSignature, issued, now time.Time) (string, error) {
	header := jws.Signatures[0].Header
	state := s.state.Load()
	known := false
	for _, k := range state.keys {
		if k.id != "" && header.KeyID != "" && k.id != header.KeyID {
			continue
		}
		known = known || (k.id != "" && k.id == header.KeyID)
		if k.signed(jws) {
			return k.thumbprint, nil
		}
	}
	if s.kind == fromFile {
		return "", errSignature
	}
	fetched := s.refresh(now, retryInterval) // also for a known ID, whose key may be new (R911)
	if s.state.Load() != state {             // a fetch ended meanwhile
		return s.verify(jws, issued, now)
	}
	// A token that is newer than the keys may have been signed with a newer key.
	if fetched != nil || (!known && (state.err != nil || issued.After(state.at))) {
		return "", &KeysError{fetched, state.err}
	}
	return "", errSignature
}

func (i *Issuer) checkAudience(c *Claims) error {
	if !slices.Contains(c.Audience, i.spec.Audience) {
		return errAudience
	}
	return nil
}

func (i *Issuer) checkTimes(c *Claims, now time.Time) error {
	switch latest := now.Add(i.skew); {
	case c.Expires.IsZero():
		return errNoExpiry
	case c.Expires.Unix() > maxExpirySeconds:
		return errFarExpiry
	case !now.Before(c.Expires.Add(i.skew)):
		return ErrExpired
	case c.NotBefore.After(latest) || c.IssuedAt.After(latest):
		return errEarly
	}
	return nil
}

func (i *Issuer) checkGrant(c *Claims, sub string) error {
	if err := i.checkRevoked(c, sub); err != nil {
		return err
	}
	switch {
	case c.Fleet == "":
		return errNoFleet
	case i.spec.Fleet != "" && c.Fleet != i.spec.Fleet:
		return errFleet
	case c.Fleet == DefaultFleet && i.spec.Claims["fleet"] != "" && !slices.Contains(i.Fleets(), DefaultFleet):
		return errDefault
	case len(c.May) == 0:
		return fmt.Errorf("the token has no scope that its issuer may grant, such as %sobserve", i.spec.ScopePrefix)
	}
	return nil
}
