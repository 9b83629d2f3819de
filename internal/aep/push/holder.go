package push

import (
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// holder is a device's registration, and what its token may do now.
type holder struct {
	*registration
	grant     *auth.Grant // nil if the device has ended
	unchecked bool        // the token's issuer has no keys yet, or its fleet is withheld (R3921)
}

// holderOf removes a device whose token has ended (R2204).
func (s *Service) holderOf(d *device) holder {
	s.mu.Lock()
	r, exists := d.registration, s.hasLocked(d)
	s.mu.Unlock()
	if !exists {
		return holder{registration: r}
	}
	g, err := s.hub.Auth.Resolve(r.Token, time.Now())
	if g != nil && !g.Can(auth.Observe) {
		g, err = nil, errors.New(hub.MissingRight(auth.Observe))
	}
	if g == nil {
		s.remove(d, r)
		s.hub.Log.Info("a device gets no more notifications", "reason", err, "grant", r.Grant.Name, "fleet", r.Grant.Fleet)
	} else if r.Grant != nameOf(g) {
		r = s.rename(d, r, nameOf(g))
	}
	if err == nil {
		err = s.hub.Auth.Withheld(g.Fleet)
	}
	return holder{r, g, err != nil}
}

// rename follows a token to another grant or fleet.
func (s *Service) rename(d *device, r *registration, name grantName) *registration {
	renamed := *r
	renamed.Grant = name
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.registration == r {
		d.registration = &renamed
		s.version++
	}
	return &renamed
}

// devicesOf lists the devices whose grants saw a fleet when they were last looked up, or
// all for "".
func (s *Service) devicesOf(fleet string) (list []*device) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.devices {
		if fleet == "" || d.Grant.AllFleets || d.Grant.Fleet == fleet {
			list = append(list, d)
		}
	}
	return list
}

func (s *Service) checkHolders() {
	for _, d := range s.devicesOf("") {
		s.holderOf(d)
	}
}
