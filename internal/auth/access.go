package auth

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// DefaultMaxFleets bounds the fleets of a relay unless the access file does.
const DefaultMaxFleets = 256

// Access is the contents of an access file. It keeps only digests of tokens.
// Immutable once passed to [Auth.Load].
type Access struct {
	MaxFleets     int                    // including DefaultFleet; 0 for DefaultMaxFleets
	FleetDefaults FleetLimits            // for every fleet but DefaultFleet
	Fleets        map[string]FleetLimits // overrides FleetDefaults
	Issuers       []*signed.Issuer

	erased map[string]time.Time // see Auth.ErasedNames

	grants            []tokenGrant
	clearTokens       bool     // the file has a token that is not hashed
	issuerFleets      []string // that issuers can sign for; "" for any fleet
	matchesNamespaces bool     // an issuer has a pattern of namespaces, so it is meant for many fleets

	guessable guessable // see Access.CheckTokens
}

// tokenGrant is a token's digest with its grant, not yet issued.
type tokenGrant struct {
	digest digest
	grant  *Grant
}

// FleetLimits bounds one fleet. A zero field stands for the relay's setting.
type FleetLimits struct {
	BufferLimits

	// For each node; 0 for no limit. A reload applies them at once.
	BytesPerSecond  int64 // of published events
	EventsPerSecond float64
	MaxConnections  int

	owners *bool // nil if the table does not say; see Access.HasOwners
}

// BufferLimits bounds a fleet's buffers. A fleet in use keeps them until a restart.
type BufferLimits struct {
	BufferEvents int   // AEP_BUFFER
	MaxSessions  int   // AEP_MAX_SESSIONS
	BufferBytes  int64 // see DefaultBufferBytes
}

// Add gives a token a grant. The error is a [*FieldError].
func (c *Access) Add(token string, spec GrantSpec) error {
	g, err := spec.listedGrant()
	if err == nil {
		c.grants = append(c.grants, tokenGrant{digestOf([]byte(token)), g})
	}
	return err
}

// Grants returns the number of grants.
func (c *Access) Grants() int { return len(c.grants) }

// PlainName names the grant of AEP_TOKEN and of the lines of AEP_TOKEN_FILE.
const PlainName = "(plain)"

var plainGrant = &Grant{Name: PlainName, Fleet: DefaultFleet, AllFleets: true, May: AllRights}

// withPlain returns the grants of the non-empty plain tokens and of the file. A
// token in both is an error, because its rights would be ambiguous.
func (c *Access) withPlain(tokens []string) ([]tokenGrant, error) {
	var all []tokenGrant
	for _, token := range tokens {
		if token == "" {
			continue
		}
		d := digestOf([]byte(token))
		if g := c.grantOf(d); g != nil {
			return nil, fmt.Errorf("the token of grant %q is also in AEP_TOKEN or AEP_TOKEN_FILE, which give all rights; remove one of the two", g.Name)
		}
		all = append(all, tokenGrant{d, plainGrant})
	}
	return append(all, c.grants...), nil
}

// grantOf returns the grant of a token, or nil. It does not run in constant time.
func (c *Access) grantOf(d digest) *Grant {
	if i := slices.IndexFunc(c.grants, func(t tokenGrant) bool { return t.digest == d }); i >= 0 {
		return c.grants[i].grant
	}
	return nil
}

func (c *Access) limits(fleet string) FleetLimits {
	own := c.Fleets[fleet]
	if fleet == DefaultFleet {
		return own
	}
	return FleetLimits{
		BufferLimits: BufferLimits{
			BufferEvents: cmp.Or(own.BufferEvents, c.FleetDefaults.BufferEvents),
			MaxSessions:  cmp.Or(own.MaxSessions, c.FleetDefaults.MaxSessions),
			BufferBytes:  cmp.Or(own.BufferBytes, c.FleetDefaults.BufferBytes),
		},
		BytesPerSecond:  cmp.Or(own.BytesPerSecond, c.FleetDefaults.BytesPerSecond),
		EventsPerSecond: cmp.Or(own.EventsPerSecond, c.FleetDefaults.EventsPerSecond),
		MaxConnections:  cmp.Or(own.MaxConnections, c.FleetDefaults.MaxConnections),
	}
}

var noAccess Access

// access returns the loaded access file, or an empty one.
func (a *Auth) access() *Access {
	if valid := a.valid.Load(); valid != nil {
		return valid.access
	}
	return &noAccess
}

// FleetLimits returns the bounds that the access file gives a fleet.
func (a *Auth) FleetLimits(fleet string) FleetLimits { return a.access().limits(fleet) }

// MaxFleets returns how many fleets the relay may hold, including DefaultFleet.
func (a *Auth) MaxFleets() int { return cmp.Or(a.access().MaxFleets, DefaultMaxFleets) }

// HasFile reports whether an access file is in force. Without one, every token is of the default fleet.
func (a *Auth) HasFile() bool { return a.access() != &noAccess }

// Trust calls Trust of every issuer.
func (c *Access) Trust(roots *x509.CertPool) {
	for _, issuer := range c.Issuers {
		issuer.Trust(roots)
	}
}
