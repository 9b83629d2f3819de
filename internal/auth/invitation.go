package auth

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode"
)

// MaxInvitationBytes bounds an invitation's text. It fits in the 1,024 bytes that
// a terminal on macOS takes as one line.
const MaxInvitationBytes = 1000

// invitationPrefix names the format, for people and for secret scanners.
const invitationPrefix = "sluice_invitation_"

// Errors of [ParseInvitation]. They never contain the text.
var (
	ErrNotInvitation     = errors.New("this is not an invitation, which starts with " + invitationPrefix)
	ErrInvitationDamaged = errors.New("the invitation is incomplete or damaged; copy the whole line")
)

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

// ParseInvitation reads what [Invitation.Encode] wrote. It ignores white space,
// which mail and terminals add when they wrap a line.
func ParseInvitation(text string) (Invitation, error) {
	encoded, ok := strings.CutPrefix(strings.Join(strings.Fields(trimSecret(text)), ""), invitationPrefix)
	if !ok {
		return Invitation{}, NameEncoding([]byte(text), ErrNotInvitation)
	}
	var i Invitation
	decoded, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || json.Unmarshal(decoded, &i) != nil || checkToken(i.Token) != nil || checkToken(i.AdapterToken) != nil ||
		i.Token == "" || i.AdapterToken == "" || CheckRelayURL(i.URL) != nil {
		return Invitation{}, ErrInvitationDamaged
	}
	if len(i.Encode()) > MaxInvitationBytes {
		return Invitation{}, fmt.Errorf("the invitation is longer than %d bytes", MaxInvitationBytes)
	}
	return i, nil
}

// CheckRelayURL returns an error unless address can stand in an invitation.
func CheckRelayURL(address string) error {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" || u.User != nil ||
		strings.ContainsAny(address, "?# ") || strings.ContainsFunc(address, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return errors.New("must be an address such as https://relay.example.com")
	}
	return nil
}
