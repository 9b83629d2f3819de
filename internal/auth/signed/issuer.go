package signed

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
)

// DefaultName is the default issuer and audience.
const DefaultName = "sluice"

// DefaultFleet is the operator's own fleet, which no name that a customer chooses may yield.
const DefaultFleet = "default"

const (
	defaultSkew = 30 * time.Second
	maxSkew     = 5 * time.Minute
)

// IssuerSpec is an [[issuer]] table of the access file.
type IssuerSpec struct {
	Keys          string            `toml:"keys"` // a file or an address; empty for discovery
	Issuer        string            `toml:"issuer"`
	Audience      string            `toml:"audience"`
	Skew          string            `toml:"skew"`
	Fleet         string            `toml:"fleet"`    // the only fleet; empty for any
	May           []string          `toml:"may"`      // the most that it grants; nil for all
	Claims        map[string]string `toml:"claims"`   // our claim name to the issuer's
	Subjects      []string          `toml:"subjects"` // get May in Fleet; nil to go by the claims
	Fleets        map[string]string `toml:"fleets"`   // the issuer's fleet ID to our name
	ScopePrefix   string            `toml:"scope_prefix"`
	RevokedIDs    []string          `toml:"revoked_ids"`
	RevokedBefore time.Time         `toml:"revoked_before"`

	RevokedSubjects map[string]time.Time `toml:"-"` // each subject's revoked_before

	Namespaces       []string `toml:"namespaces"` // their service accounts get May in the fleet of that name
	ExceptNamespaces []string `toml:"except_namespaces"`
}

// isForWorkloads reports whether the table, and not the token, gives the fleet and the rights.
func (spec *IssuerSpec) isForWorkloads() bool { return spec.Subjects != nil || spec.Namespaces != nil }

func (spec *IssuerSpec) mapsScopeOrFleet() bool {
	return spec.Claims["scope"] != "" || spec.Claims["fleet"] != "" || spec.ScopePrefix != ""
}

// validate checks the keys that shape a grant, before defaults are filled in.
func (spec *IssuerSpec) validate() error {
	for name, theirs := range spec.Claims {
		if !slices.Contains(grantClaims, name) || theirs == "" {
			return fmt.Errorf("claims: cannot read %q from %q; the claims are %s", name, theirs, strings.Join(grantClaims, ", "))
		}
	}
	switch {
	case spec.May != nil && len(spec.May) == 0:
		return errors.New("may is empty: list a right, or remove the issuer")
	case spec.Claims["aud"] != "" && spec.Audience == "":
		return errors.New("claims: aud needs an explicit audience, the value that the claim must have")
	case strings.ContainsFunc(spec.ScopePrefix, unicode.IsSpace):
		return errors.New("scope_prefix must not contain spaces, which separate scopes")
	case spec.Fleets != nil && len(spec.Fleets) == 0:
		return errors.New("fleets is empty: list a fleet ID, or remove the issuer")
	case spec.Fleets != nil && spec.Fleet != "":
		return errors.New("fleets cannot be combined with fleet; the table lists all fleets of the issuer")
	case spec.Namespaces != nil:
		return spec.validateNamespaces()
	case spec.ExceptNamespaces != nil:
		return errors.New("except_namespaces needs namespaces")
	case spec.Subjects == nil:
		return nil
	case spec.May == nil || spec.Fleet == "":
		return errors.New("subjects needs both may and fleet, which say what the subjects get")
	case spec.mapsScopeOrFleet():
		return errors.New("subjects get may and fleet, so claims.scope, claims.fleet and scope_prefix would have no effect")
	}
	return subjects(spec.Subjects).validate()
}

// policy is a digest of the settings that shape a grant. It judges a [Record] without Said.
type policy [sha256.Size]byte

// serials numbers the tables of all reloads, from 1.
var serials atomic.Uint64

// Issuer verifies the tokens of one signer, or of some of its subjects. Immutable
// once in [Issuers], except for its keys.
type Issuer struct {
	spec       IssuerSpec
	skew       time.Duration
	policy     policy
	serial     uint64
	namespaces namespaces
	listed     subjects // those of spec, or the accounts of the listed namespaces
	revoked    map[string]bool
	source     *source

	// Shared with other tables; see ShareRevocations.
	revokedFleets   FleetRevocations
	revokedSubjects map[string]time.Time
}

// NewIssuer validates spec and reads its key file, which is relative to dir.
// The caller validates the names of the fleets and the rights. The error starts
// with the key at fault.
func NewIssuer(spec IssuerSpec, dir string) (*Issuer, error) {
	if err := spec.validate(); err != nil {
		return nil, err
	}
	spec.Issuer, spec.Audience = cmp.Or(spec.Issuer, DefaultName), cmp.Or(spec.Audience, DefaultName)
	spec.ScopePrefix = cmp.Or(spec.ScopePrefix, scopePrefix)
	skew, err := time.ParseDuration(cmp.Or(spec.Skew, defaultSkew.String()))
	if err != nil || skew < 0 || skew > maxSkew {
		return nil, fmt.Errorf(`skew must be a time such as "30s", at most %v (fixed limit)`, maxSkew)
	}
	i := &Issuer{spec: spec, skew: skew, serial: serials.Add(1), namespaces: newNamespaces(&spec), listed: spec.Subjects, revoked: map[string]bool{}}
	for name := range i.namespaces.listed {
		i.listed = append(i.listed, accountsOf(name))
	}
	i.policy = sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q %v %q %q %q", spec.Audience, spec.Fleet, spec.May, spec.Claims, skew,
		slices.Sorted(slices.Values(slices.Concat(spec.Subjects, spec.Namespaces))), spec.Fleets, spec.ScopePrefix))
	for _, id := range spec.RevokedIDs {
		i.revoked[id] = id != ""
	}
	if spec.Keys == "" {
		if i.source, err = newRemoteSource(origin{spec.Issuer, fromDiscovery}); err != nil {
			return nil, errors.New("keys is missing: give a public key file or a JWKS address, or an https:// issuer for OpenID discovery")
		}
	} else if i.source, err = newSource(spec.Keys, dir); err != nil {
		return nil, fmt.Errorf("keys: %w", err)
	}
	return i, nil
}

// Trust sets the certificate authorities for fetching keys; nil selects the
// system's. i must not be in use yet.
func (i *Issuer) Trust(roots *x509.CertPool) { i.source.roots = roots }

// Name returns the iss claim of the issuer's tokens.
func (i *Issuer) Name() string { return i.spec.Issuer }

// KeyFile returns the path of its keys as the table has it, or "" if they are fetched.
func (i *Issuer) KeyFile() string {
	if i.source.kind != fromFile {
		return ""
	}
	return i.spec.Keys
}

// Issuers holds the tables of each trusted issuer, by name. Immutable.
type Issuers map[string][]*Issuer

// Replace returns the set that follows s. An issuer with an unchanged address
// keeps its keys, so that a reload during an outage loses none. Its tables share
// the keys that they have in common. list must not be in use yet.
func (s Issuers) Replace(list []*Issuer) Issuers {
	next := make(Issuers, len(list))
	for _, i := range list {
		shared := sourceOf(next[i.Name()], i.source.origin)
		if shared == nil && i.source.kind != fromFile {
			shared = sourceOf(s[i.Name()], i.source.origin)
		}
		if shared != nil && shared != i.source {
			i.source = shared
		}
		next[i.Name()] = append(next[i.Name()], i)
	}
	return next
}

func sourceOf(tables []*Issuer, o origin) *source {
	for _, i := range tables {
		if i.source.origin == o {
			return i.source
		}
	}
	return nil
}
