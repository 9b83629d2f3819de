package logins

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"iter"
	"strings"
)

// InvitationPrefix names the format, for people and for secret scanners.
const InvitationPrefix = "sluice_invitation_"

// HasInvitation reports whether a text holds an invitation, even a damaged one.
func HasInvitation(text string) bool { return strings.Contains(onlyBase64URL(text), InvitationPrefix) }

// Invitations yields the invitations in a text that have two tokens (R1320). It ignores the text
// around them, and what mail and chat put inside when they wrap, quote or escape one. The
// caller checks the address.
func Invitations(text string) iter.Seq[Login] {
	return func(yield func(Login) bool) {
		for _, encoded := range strings.Split(onlyBase64URL(text), InvitationPrefix)[1:] {
			// Only the object's end tells where the words after an invitation begin.
			decoded, _ := base64.RawURLEncoding.DecodeString(encoded) // only a spare last character fails
			var i struct {
				URL          string `json:"url"`
				Token        string `json:"token"`
				AdapterToken string `json:"adapter_token"`
			}
			isWhole := json.NewDecoder(bytes.NewReader(decoded)).Decode(&i) == nil && i.Token != "" && i.AdapterToken != ""
			if isWhole && !yield(Login{URL: i.URL, Token: i.Token, AdapterToken: i.AdapterToken}) {
				return
			}
		}
	}
}

func onlyBase64URL(text string) string {
	return strings.Map(func(r rune) rune {
		if IsBase64URL(r) {
			return r
		}
		return -1
	}, text)
}

// IsBase64URL reports whether a character may be part of an invitation.
func IsBase64URL(r rune) bool {
	isDigit := '0' <= r && r <= '9'
	isLetter := ('A' <= r && r <= 'Z') || ('a' <= r && r <= 'z')
	return isDigit || isLetter || r == '-' || r == '_'
}
