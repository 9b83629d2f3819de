package signed

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// DefaultName is the default issuer and audience.
const DefaultName = "sluice"

const (
	defaultSkew = 30 * time.Second
	maxSkew     = 5 * time.Minute
)

// IssuerSpec is an [[issuer]] table of the access file.
type IssuerSpec struct {
	Keys          string            `toml:"keys"` // a file or an address
	Issuer        string            `toml:"issuer"`
	Audience      string            `toml:"audience"`
	Skew          string            `toml:"skew"`
	Fleet         string            `toml:"fleet"`  // the only fleet; empty for any
	May           []string          `toml:"may"`    // the most that it grants; nil for all
	Claims        map[string]string `toml:"claims"` // our claim name to the issuer's
	RevokedIDs    []string          `toml:"revoked_ids"`
	RevokedBefore time.Time         `toml:"revoked_before"`
}

// Issuer verifies the tokens of one signer. Immutable once in [Issuers], except
// for its keys.
type Issuer struct {
	spec    IssuerSpec
	skew    time.Duration
	policy  string // the settings that shape a grant; a change ends its tokens
	revoked map[string]bool
	source  *source
}

// NewIssuer validates spec and reads its key file, which is relative to dir.
// The caller validates the names of the fleet and the rights.
func NewIssuer(spec IssuerSpec, dir string) (*Issuer, error) {
	spec.Issuer, spec.Audience = cmp.Or(spec.Issuer, DefaultName), cmp.Or(spec.Audience, DefaultName)
	skew, err := time.ParseDuration(cmp.Or(spec.Skew, defaultSkew.String()))
	switch {
	case err != nil || skew < 0 || skew > maxSkew:
		return nil, fmt.Errorf(`skew must be a time such as "30s", at most %v (fixed limit)`, maxSkew)
	case spec.Keys == "":
		return nil, errors.New("keys is missing: give a public key file or a JWKS address")
	case spec.May != nil && len(spec.May) == 0:
		return nil, errors.New("may is empty: list a right, or remove the issuer")
	}
	for name, theirs := range spec.Claims {
		if !slices.Contains(grantClaims, name) || theirs == "" {
			return nil, fmt.Errorf("claims: cannot read %q from %q; the claims are %s", name, theirs, strings.Join(grantClaims, ", "))
		}
	}
	i := &Issuer{spec: spec, skew: skew, revoked: map[string]bool{}}
	i.policy = fmt.Sprintf("%q %q %q %q %v", spec.Audience, spec.Fleet, spec.May, spec.Claims, skew)
	for _, id := range spec.RevokedIDs {
		i.revoked[id] = id != ""
	}
	if i.source, err = newSource(spec.Keys, dir); err != nil {
		return nil, fmt.Errorf("keys: %w", err)
	}
	return i, nil
}

// Name returns the iss claim of the issuer's tokens.
func (i *Issuer) Name() string { return i.spec.Issuer }

// Issuers holds the trusted issuers by name. Immutable.
type Issuers map[string]*Issuer

// Replace returns the set that follows s. An issuer with an unchanged address
// keeps its keys, so that a reload during an outage loses none. list must not
// be in use yet.
func (s Issuers) Replace(list []*Issuer) Issuers {
	next := make(Issuers, len(list))
	for _, i := range list {
		if old := s[i.Name()]; old != nil && old != i && old.source.remote && old.source.location == i.source.location {
			i.source = old.source
		}
		next[i.Name()] = i
	}
	return next
}

// Ended reports whether a verified token has been revoked, has lost its key or
// issuer, or was verified under settings that have changed. It ignores expiry.
func (s Issuers) Ended(t *Token) bool {
	i := s[t.Issuer]
	return i == nil || i.policy != t.policy || i.revokes(t) ||
		!slices.ContainsFunc(i.source.state.Load().keys, func(k key) bool { return k.thumbprint == t.thumbprint })
}

func (i *Issuer) revokes(t *Token) bool {
	return i.revoked[t.ID] || t.IssuedAt.Before(i.spec.RevokedBefore)
}
