package admin

import (
	"net/http"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
)

const textOneFleet = "This token operates one fleet, not the whole relay.\n"

// Operator is the authorised sender of a request.
type Operator struct {
	Grant string // the grant's name, "" if no token is needed
	Fleet string // the only fleet that it operates, "" for the whole relay
}

type operatorHandler func(http.ResponseWriter, *http.Request, Operator)

// operated restricts a handler to operators.
func (s *Server) operated(next operatorHandler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s.cfg.Auth == nil || !s.cfg.Auth.Enabled() {
			if !isLoopback(s.gate.Addr()) {
				writeText(w, http.StatusForbidden, "Set AEP_TOKEN.\n")
				return
			}
			next(w, r, Operator{})
			return
		}
		g, err := s.cfg.Auth.Authenticate([]byte(r.Header.Get("Authorization")), "", time.Now())
		switch {
		case err != nil:
			writeText(w, http.StatusUnauthorized, err.Error()+"\n")
		case !g.Can(auth.Operate) || g.Filter != nil:
			writeText(w, http.StatusForbidden, "This token lacks the right operate.\n")
		case g.Fleet == auth.DefaultFleet:
			next(w, r, Operator{Grant: g.Name})
		default:
			next(w, r, Operator{Grant: g.Name, Fleet: g.Fleet})
		}
	}
}
