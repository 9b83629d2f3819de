package signed

import (
	"slices"
	"time"
)

// Record is what [Issuers.Ended] and a grant need of a verified token, in a form that
// is stored as JSON. It lacks the signature, so the token cannot be made from it.
type Record struct {
	Issuer   string    `json:"issuer"`
	ID       string    `json:"id,omitempty"`
	Subject  string    `json:"subject,omitempty"`
	IssuedAt time.Time `json:"issued_at,omitzero"`
	Until    time.Time `json:"until"`
	Fleet    string    `json:"fleet"`
	May      []string  `json:"may"`
	Filter   string    `json:"filter,omitempty"`
	Capture  string    `json:"capture,omitempty"`
	Workload bool      `json:"workload,omitempty"`
	Policy   []byte    `json:"policy"`
	Key      []byte    `json:"key"` // its thumbprint
}

// Record leaves out the token's limits and delays.
func (t *Token) Record() *Record {
	return &Record{
		Issuer: t.Issuer, ID: t.ID, Subject: t.Subject, IssuedAt: storable(t.IssuedAt), Until: storable(t.Until),
		Fleet: t.Fleet, May: t.May, Filter: t.Filter, Capture: t.Capture, Workload: t.Workload,
		Policy: t.policy[:], Key: []byte(t.thumbprint),
	}
}

// storable returns the nearest time that RFC 3339 can spell.
func storable(t time.Time) time.Time {
	switch t = t.UTC(); {
	case t.Year() < 1:
		return time.Time{}
	case t.Year() > 9999:
		return time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC)
	}
	return t
}

// Token undoes [Token.Record].
func (r *Record) Token() *Token {
	t := &Token{
		Claims: Claims{
			Issuer: r.Issuer, ID: r.ID, Subject: r.Subject, IssuedAt: r.IssuedAt, Expires: r.Until,
			Fleet: r.Fleet, May: r.May, Filter: r.Filter, Capture: r.Capture,
		},
		Until: r.Until, Workload: r.Workload, thumbprint: string(r.Key),
	}
	copy(t.policy[:], r.Policy)
	return t
}

// AwaitsKeys reports whether the issuer that has verified t has no keys yet, as after a start.
func (s Issuers) AwaitsKeys(t *Token) bool {
	return slices.ContainsFunc(s[t.Issuer], func(i *Issuer) bool {
		return i.policy == t.policy && len(i.source.state.Load().keys) == 0
	})
}
