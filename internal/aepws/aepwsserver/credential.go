package aepwsserver

import (
	"bytes"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/internal/auth"
)

// checkOrigin applies the Host and Origin guard of a surface without a token
// (B8). AllowOpen exempts clients that are not web pages.
func (s *Surface) checkOrigin(h *http1.Head) error {
	origin := h.Header("Origin")
	if origin == nil && s.cfg.AllowOpen {
		return nil
	}
	return s.parts.Guard.Check(origin, origin != nil, h.Host, h.HasHost)
}

var errHeadersDisagree = errors.New("the Authorization headers disagree")

// authenticate checks the tokens of a handshake (B7): each one presented must be
// valid. A header with a scheme other than Bearer is ignored if the query has a
// token, and is wrong otherwise. Of two valid tokens the header's counts. The
// grant is nil if session.opened must still bring a token.
func (s *Surface) authenticate(h *http1.Head, now time.Time) (g *auth.Grant, err error) {
	header, consistent := h.Authorization()
	query, inQuery := http1.QueryValue(h.RawQuery, "access_token")
	switch {
	case !s.tokens.Enabled():
		return s.tokens.Authenticate(nil, "", now)
	case !consistent:
		return nil, errHeadersDisagree
	case inQuery:
		g, err = s.tokens.Authenticate(nil, query, now)
	}
	scheme, _, _ := bytes.Cut(header, []byte(" "))
	if err == nil && header != nil && (!inQuery || bytes.EqualFold(scheme, []byte("bearer"))) {
		return s.tokens.Authenticate(header, "", now)
	}
	return g, err
}

func invalidCredential(err error) string { return "the credential is not valid: " + err.Error() }

// tokenCheck is a session.opened that waits for its token to be verified. The
// socket's input is held meanwhile, so there is at most one.
type tokenCheck struct {
	message []byte
	grant   *auth.Grant
	err     error
}

// prove records in `in` what the token of a session.opened proves. It returns
// false if the message was rejected, or will be handled again after verification.
func (k *socket) prove(token string, in *input) bool {
	g, err := k.s.tokens.Authenticate(nil, token, k.conn.Now())
	if err != nil {
		if k.check == nil {
			k.verify(token)
			return false
		}
		if g, err = k.check.grant, k.check.err; err == nil {
			err = k.s.tokens.Ended(g, k.conn.Now()) // a reload may have come between
		}
	}
	if err == nil {
		err = k.s.tokens.Withheld(g.Fleet)
	}
	switch unusable := checkUsable(g); {
	case errors.Is(err, auth.ErrBusy):
		k.reject(aepws.Error{Code: aepws.InternalError, Message: err.Error()})
		return false
	case err != nil:
		in.proof, in.message = proofWrong, invalidCredential(err)
	case unusable != nil:
		in.proof, in.message = proofWrong, unusable.Error()
	default:
		in.proof, in.credential = proofRight, credentialOf(proofRight)
		return k.adopt(g)
	}
	return true
}

// verify checks a token off the loop, then handles the current message again.
func (k *socket) verify(token string) {
	c := &tokenCheck{message: bytes.Clone(k.l.message)}
	k.check = c
	k.s.tokens.Verify(k.conn.ClientAddr(), token, func(g *auth.Grant, err error) {
		c.grant, c.err = g, err
		k.l.w.Loop().PostOrLater(k.verified)
	})
}

func (k *socket) verified() {
	if !k.gone {
		k.OnText(k.check.message)
		k.wake()
	}
	k.check = nil
}

// credentialOf maps all valid tokens to one credential, so that a client can take
// its session over with a new token (B44).
func credentialOf(p proof) credential {
	if p == proofRight {
		return 1
	}
	return 0
}

// EndIfRevoked implements serve.RevocableHandler (B7, B69, R3923).
func (k *socket) EndIfRevoked() {
	if err := k.s.tokens.Ended(k.grant, k.conn.Now()); err != nil {
		k.step(&input{kind: inRevoked, message: err.Error()})
	} else if k.grant != nil && errors.Is(k.s.tokens.Withheld(k.grant.Fleet), auth.ErrWithheld) {
		k.step(&input{kind: inInternalFault, message: auth.ErrWithheld.Error()}) // its client tries again
	}
}
