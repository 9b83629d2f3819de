package aepws

import (
	"bytes"
	"cmp"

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

// proofOf checks the tokens of a handshake (B7): each one presented must be
// valid. A header with a scheme other than Bearer is ignored if the query has a
// token, and is wrong otherwise. Of two valid tokens it returns the header's.
func (s *Surface) proofOf(h *http1.Head) (proof, auth.Credential) {
	header, consistent := h.Authorization()
	if !consistent && s.tokens.Enabled() {
		return proofWrong, 0
	}
	query, inQuery := http1.QueryValue(h.RawQuery, "access_token")
	if !s.tokens.Enabled() || header == nil && !inQuery {
		return proofNone, 0
	}
	scheme, _, _ := bytes.Cut(header, []byte(" "))
	inHeader := !inQuery || bytes.EqualFold(scheme, []byte("bearer"))
	fromHeader, headerValid := s.tokens.Check(header, "")
	fromQuery, queryValid := s.tokens.Check(nil, query)
	if inHeader && !headerValid || inQuery && !queryValid {
		return proofWrong, 0
	}
	return proofRight, cmp.Or(fromHeader, fromQuery)
}

// credentialOf maps all valid tokens to one credential, so that a client can take
// its session over with a new token (B44).
func credentialOf(p proof) credential {
	if p == proofRight {
		return 1
	}
	return 0
}

// EndIfRevoked implements serve.RevocableHandler (B7).
func (k *socket) EndIfRevoked() {
	if k.s.tokens.Revoked(k.token) {
		k.step(&input{kind: inRevoked})
	}
}
