package auth

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode"

	"github.com/sluice-relay/sluice/engine/client/logins"
)

// MaxInvitationBytes bounds an invitation's text. It fits in the 1,024 bytes that
// a terminal on macOS takes as one line.
const MaxInvitationBytes = 1000

const invitationPrefix = logins.InvitationPrefix

// Errors of [ParseInvitation]. They never contain the text.
var (
	ErrNotInvitation     = errors.New("this is not an invitation, which starts with " + invitationPrefix)
	ErrInvitationDamaged = errors.New("the invitation is incomplete or damaged; copy the whole line")
)

// ErrInvitation is [ErrInvalid] for an invitation, which only sluice's own commands unpack (R2817).
var ErrInvitation = fmt.Errorf(`%w: it is an invitation; save it with "sluice login URL", and use the token that "sluice token print" prints`, ErrInvalid)

// InvitationElsewhere is the refusal of an invitation at a route that takes no grant.
const InvitationElsewhere = "an invitation was sent as the token, but it is only for AEP and holds no token for this route"

// SentInvitation reports whether a client has sent an invitation, or its start, in
// place of a token. It does not allocate. Ask only after the token is refused.
func SentInvitation(token []byte) bool { return bytes.Contains(token, []byte(invitationPrefix)) }

// Invitation is what a person needs to use a relay (R1320). It is a secret.
type Invitation struct {
	URL          string `json:"url"`           // the relay that the tokens are for
	Token        string `json:"token"`         // the person's own
	AdapterToken string `json:"adapter_token"` // may only publish
}

// Encode returns the invitation as one word, without a line break.
func (i Invitation) Encode() string {
	text, _ := json.Marshal(i) // strings always encode
	return invitationPrefix + base64.RawURLEncoding.EncodeToString(text)
}

// ParseInvitation returns the first whole invitation in a text. It ignores the text
// around it, and what mail and chat put inside when they wrap, quote or escape it.
func ParseInvitation(text string) (Invitation, error) {
	if !HasInvitation(text) {
		return Invitation{}, NameEncoding([]byte(text), ErrNotInvitation)
	}
	isToken := func(token string) bool { return checkToken(token) == nil && !HasInvitation(token) }
	for l := range logins.Invitations(text) {
		i := Invitation{URL: l.URL, Token: l.Token, AdapterToken: l.AdapterToken}
		if !isToken(i.Token) || !isToken(i.AdapterToken) || CheckRelayURL(i.URL) != nil {
			continue
		}
		if len(i.Encode()) > MaxInvitationBytes {
			return Invitation{}, fmt.Errorf("the invitation is longer than %d bytes", MaxInvitationBytes)
		}
		return i, nil
	}
	return Invitation{}, ErrInvitationDamaged
}

// HasInvitation reports whether a text holds an invitation, even a damaged one.
func HasInvitation(text string) bool { return logins.HasInvitation(text) }

// HideInvitations returns a message without the secret part of any invitation in it.
func HideInvitations(message string) string {
	parts := strings.Split(message, invitationPrefix)
	for n := 1; n < len(parts); n++ {
		if rest := strings.TrimLeftFunc(parts[n], logins.IsBase64URL); rest != parts[n] {
			parts[n] = "..." + rest
		}
	}
	return strings.Join(parts, invitationPrefix)
}

// CheckRelayURL returns an error unless address can stand in an invitation.
func CheckRelayURL(address string) error {
	u, err := url.Parse(address)
	isWeb := err == nil && (u.Scheme == "https" || u.Scheme == "http")
	unprintable := strings.ContainsFunc(address, func(r rune) bool { return !unicode.IsPrint(r) })
	if !isWeb || u.Hostname() == "" || u.User != nil || strings.ContainsAny(address, "?# ") || unprintable {
		return errors.New("must be an address such as https://relay.example.com")
	}
	return nil
}
