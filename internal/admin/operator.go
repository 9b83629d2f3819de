package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	textOneFleet = "This token operates one fleet, not the whole relay.\n"
	textNoRight  = "This token does not have the right \"operate\".\n"
	textFiltered = "This token has a filter. Use one with the right \"operate\" and no filter.\n"
	textSetToken = ", so this needs a token with the right \"operate\". " +
		"Start the relay with AEP_TOKEN or an access file.\n"
	textExposed      = "The admin listener is reachable from other hosts" + textSetToken
	textOtherSecrets = "This relay has a token for sync, the firehose or /aep" + textSetToken
)

// Operator is the authorised sender of a request.
type Operator struct {
	Grant string // the grant's name, "" if no token is needed
	Fleet string // the only fleet that it operates, "" for the whole relay
}

// Name returns what logs call the operator.
func (o Operator) Name() string { return cmp.Or(o.Grant, "anonymous") }

type operatorHandler func(http.ResponseWriter, *http.Request, Operator)

// operated restricts a handler to operators.
func (s *Server) operated(next operatorHandler) http.HandlerFunc {
	return s.limited(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case s.cfg.Auth.Enabled():
			s.serveWithGrant(w, r, next)
		case !isLoopback(s.listener.Addr()):
			writeText(w, http.StatusForbidden, textExposed)
		case s.cfg.OtherSecrets:
			writeText(w, http.StatusForbidden, textOtherSecrets)
		default:
			// The relay has no secret at all, and only its own host can reach this port (R681).
			next(w, r, Operator{})
		}
	})
}

// serveWithGrant calls next if the request's token may operate (R680).
func (s *Server) serveWithGrant(w http.ResponseWriter, r *http.Request, next operatorHandler) {
	g, err := s.authenticate(r)
	if err == nil {
		err = s.cfg.Auth.Withheld(g.Fleet)
	}
	switch {
	case errors.Is(err, auth.ErrBusy):
		writeUnavailable(w, err)
	case err != nil:
		w.Header().Set("WWW-Authenticate", "Bearer")
		writeText(w, http.StatusUnauthorized, err.Error()+"\n")
	case !g.Can(auth.Operate):
		g.Count(auth.Refused, 1)
		writeText(w, http.StatusForbidden, textNoRight)
	case g.Filter != nil:
		g.Count(auth.Refused, 1)
		writeText(w, http.StatusForbidden, textFiltered)
	case g.Fleet == auth.DefaultFleet:
		next(w, r, Operator{Grant: g.Name})
	default:
		next(w, r, Operator{Grant: g.Name, Fleet: g.Fleet})
	}
}

// authenticate returns the grant of the token in the Authorization header. It
// waits for the check of a signed token that the relay has not seen yet.
func (s *Server) authenticate(r *http.Request) (*auth.Grant, error) {
	var header []byte
	for _, value := range r.Header.Values("Authorization") {
		if !http1.IsBearer(header) { // a proxy may add its own
			header = []byte(value)
		}
	}
	now := time.Now()
	unverified := s.cfg.Auth.Unverified(header, "", now)
	if len(unverified) == 0 {
		return s.cfg.Auth.Authenticate(header, "", now)
	}
	type verdict struct {
		grant *auth.Grant
		err   error
	}
	done := make(chan verdict, 1)
	client, _ := netip.ParseAddrPort(r.RemoteAddr) // always valid for TCP
	s.cfg.Auth.Verify(client.Addr(), unverified[0], func(g *auth.Grant, err error) { done <- verdict{g, err} })
	ctx, cancel := context.WithTimeout(r.Context(), s.timing.snapshot)
	defer cancel()
	select {
	case v := <-done:
		return v.grant, v.err
	case <-ctx.Done():
		return nil, auth.ErrBusy
	}
}
