package client

import (
	"fmt"

	"github.com/sluice-relay/sluice/internal/auth"
)

// InvitedLogin returns the login that the invitation in a text gives, without saving
// it. It fails unless address is empty or the invitation's own (R1536).
func InvitedLogin(address, text string) (Login, error) {
	invitation, err := auth.ParseInvitation(text)
	if err != nil {
		return Login{}, err
	}
	own, err := LoginAddress(invitation.URL)
	if err != nil {
		return Login{}, fmt.Errorf("the invitation cannot be used: %w", err)
	}
	if address != "" {
		given, err := New(address, "")
		if err != nil {
			return Login{}, err
		}
		if spelled, _ := LoginAddress(address); spelled != own { // "" matches no invitation
			return Login{}, fmt.Errorf("this invitation is for %s, not for %s; nothing was sent", own, given)
		}
	}
	return Login{URL: own, Token: invitation.Token, AdapterToken: invitation.AdapterToken}, nil
}

// newInvited is [New] with an invitation for a token.
func newInvited(address, text string) (*Relay, error) {
	login, err := InvitedLogin(address, text)
	if err != nil {
		return nil, err
	}
	r, err := New(login.URL, "")
	if err != nil {
		return nil, err
	}
	r.Invited = true
	return r.WithTokenAdvice("it refuses the invitation, which may have been revoked: ask for a new one").WithLogin(login), nil
}

// tokenIn returns the token that r sends if its file now starts with first, or "" if
// r keeps the one that it has. An invitation replaces only an invitation to the same
// address, and a token only a token (R1537).
func (r *Relay) tokenIn(first string) string {
	if r.Invited != auth.HasInvitation(first) {
		return ""
	}
	if !r.Invited {
		return first
	}
	login, _ := InvitedLogin(r.String(), first) // without tokens after an error
	if r.publishes {
		return login.AdapterToken
	}
	return login.Token
}
