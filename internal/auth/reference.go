package auth

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// Reference stands for a token that is not kept. It can be stored as JSON, and no
// request can present it. The zero value stands for the users of a relay without
// tokens. Immutable.
type Reference struct {
	SHA256 []byte         `json:"sha256,omitempty"` // of a plain or listed token
	Signed *signed.Record `json:"signed,omitempty"`
}

// ReferenceTo returns the reference to the token of a grant that a has issued.
func (a *Auth) ReferenceTo(g *Grant) (Reference, error) {
	switch {
	case g.token != nil:
		return Reference{Signed: g.token.Record()}, nil
	case g == openGrant, g == a.open:
		return Reference{}, nil
	}
	set := a.valid.Load()
	i, found := slices.BinarySearch(set.credentials, g.credential)
	if !found {
		return Reference{}, ErrRevoked
	}
	var sum []byte
	for _, word := range set.digests[i] {
		sum = binary.NativeEndian.AppendUint64(sum, word)
	}
	return Reference{SHA256: sum}, nil
}

// Resolve returns the grant that a reference's token has now. Its limits and counters
// must not be used. While an issuer's keys are unknown, it returns [ErrBusy] with the
// grant that the token had. Any other error means that the token has ended.
func (a *Auth) Resolve(ref Reference, now time.Time) (*Grant, error) {
	set := a.valid.Load()
	switch {
	case set == nil && ref.SHA256 == nil && ref.Signed == nil:
		return cmp.Or(a.open, openGrant), nil
	case set == nil:
		return nil, ErrRevoked
	case ref.Signed != nil:
		token := ref.Signed.Token()
		if err := a.erasures.check(token); err != nil {
			return nil, err
		}
		return set.resolveSigned(token, now)
	case len(ref.SHA256) != sha256.Size:
		return nil, ErrRevoked
	}
	switch n := set.digests.match(wordsOf([sha256.Size]byte(ref.SHA256))); {
	case n == 0:
		return nil, ErrRevoked
	case set.grants[n-1].expired(now):
		return nil, ErrExpired
	default:
		return set.grants[n-1], nil
	}
}

// IsRevoked reports whether a reference's token has been removed or revoked. Unlike Resolve, it
// ignores the token's expiry, the issuer's keys, and changes of its rights. A relay without tokens
// revokes none, so a start with a missing setting destroys nothing.
func (a *Auth) IsRevoked(ref Reference) bool {
	set := a.valid.Load()
	switch {
	case set == nil:
		return false
	case ref.Signed != nil:
		return set.issuers.Revoke(ref.Signed.Token())
	}
	return len(ref.SHA256) != sha256.Size || set.digests.match(wordsOf([sha256.Size]byte(ref.SHA256))) == 0
}

func (s *tokenSet) resolveSigned(token *signed.Token, now time.Time) (*Grant, error) {
	switch {
	case !now.Before(token.Until):
		return nil, ErrExpired
	case s.issuers.AwaitsKeys(token):
		g, err := grantOf(token)
		return g, cmp.Or(err, ErrBusy)
	case s.issuers.Ended(token):
		return nil, ErrRevoked
	}
	return grantOf(token)
}
