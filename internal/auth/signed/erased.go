package signed

import "time"

// RevokeErased has a file's tables refuse the tokens of a fleet that are older than the
// erasure of its name (R3901). erased is shared and immutable. The tables must not be in use yet.
func RevokeErased(tables []*Issuer, erased map[string]time.Time) {
	for _, i := range tables {
		i.erased = erased
	}
}

// predatesErasure reports whether a token can belong to an earlier owner of its fleet's name.
//
// iat has whole seconds, so a token from the second of the erasure can be older or newer.
// It counts as older, because the new owner can get another token a second later. A missing
// iat is the zero time, which is older too.
func (i *Issuer) predatesErasure(c *Claims) bool {
	erased, found := i.erased[c.Fleet]
	return found && c.IssuedAt.Before(erased)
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
