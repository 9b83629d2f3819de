package signed

import (
	"fmt"
	"time"
)

// FleetRevocations has, by fleet, the times before which the access file revokes the
// tokens of every issuer. Shared and immutable.
type FleetRevocations struct {
	Erased        map[string]time.Time // R3901
	RevokedBefore map[string]time.Time // R4791

	Subjects map[string]map[string]time.Time // by fleet, then by subject (R4792)
}

// ShareRevocations has a file's tables refuse the revoked tokens of fleets, and of the
// subjects that any table of their issuer revokes (R4792). The tables must not be in use yet.
func ShareRevocations(tables []*Issuer, fleets FleetRevocations) {
	for _, ofIssuer := range byName(tables) {
		subjects := map[string]time.Time{}
		for _, i := range ofIssuer {
			i.revokedFleets = fleets
			i.revokedSubjects = subjects
			for sub, at := range i.spec.RevokedSubjects {
				if at.After(subjects[sub]) {
					subjects[sub] = at
				}
			}
		}
	}
}

// CheckErasure returns an [ErrRevoked] that names the erasure if a token can belong to the
// fleet that was erased at a time. The zero time stands for no erasure.
//
// iat has whole seconds, so a token from the second of the erasure can be older or newer.
// It counts as older, because the new owner can get another token a second later. A missing
// iat is the zero time, which is older too.
func (c *Claims) CheckErasure(erased time.Time) error {
	if erased.IsZero() || !c.IssuedAt.Before(erased) {
		return nil
	}
	return fmt.Errorf("%w, because its fleet was erased at %s; a token needs a later iat", ErrRevoked, erased.UTC().Format(time.RFC3339Nano))
}

// checkRevoked takes the claim sub itself, which c.Subject may not be. Either can be
// revoked: the provider shows the one, and the relay's log the other.
func (i *Issuer) checkRevoked(c *Claims, sub string) error {
	if err := c.CheckErasure(i.revokedFleets.Erased[c.Fleet]); err != nil {
		return err
	}
	if i.revoked[c.ID] {
		return ErrRevoked
	}
	inFleet := i.revokedFleets.Subjects[c.Fleet]
	for _, at := range [...]time.Time{
		i.spec.RevokedBefore, i.revokedSubjects[sub], i.revokedSubjects[c.Subject],
		i.revokedFleets.RevokedBefore[c.Fleet], inFleet[sub], inFleet[c.Subject],
	} {
		if c.IssuedAt.Before(at) {
			return ErrRevoked
		}
	}
	return nil
}

// Revoke reports whether no table lists a token's issuer and subject, or that table revokes it.
func (s Issuers) Revoke(t *Token) bool {
	tables := s[t.Issuer]
	n := tableFor(tables, t.Sub)
	return n < 0 || tables[n].checkRevoked(&t.Claims, t.Sub) != nil
}

// LongestSkew returns the longest skew of the tables, or the default if there are none.
func LongestSkew(tables []*Issuer) time.Duration {
	if len(tables) == 0 {
		return defaultSkew
	}
	var longest time.Duration
	for _, i := range tables {
		longest = max(longest, i.skew)
	}
	return longest
}
