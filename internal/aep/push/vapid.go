package push

import (
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/publicsuffix"
)

const (
	// projectContact is the contact of a board without a public https origin.
	projectContact  = "https://github.com/sluice-relay/sluice"
	maxContactBytes = 256

	// tokenReuse follows Apple, which asks senders to sign at most once an hour.
	tokenReuse = time.Hour
)

// contactOf returns the subject of a board's tokens. Apple's service refuses a token
// whose subject has a name such as relay.local (R2880).
func contactOf(origin string) string {
	u, err := url.Parse(origin)
	if err != nil || len(origin) > maxContactBytes || origin != "https://"+u.Host || !isPublicName(u.Hostname()) {
		return projectContact
	}
	return origin
}

// isPublicName reports whether a host is below a top-level domain of the internet.
func isPublicName(host string) bool {
	dot := strings.LastIndexByte(host, '.')
	if dot <= 0 {
		return false
	}
	top := strings.ToLower(host[dot+1:])
	_, isListed := publicsuffix.PublicSuffix("name." + top)
	return isListed && top != "arpa" && top != "onion" // the list has these special ones too
}

// signedToken is an Authorization header, and what it was made of.
type signedToken struct {
	header       string
	key, contact string
	at           time.Time // by the wall clock, which goes on while a laptop sleeps
}

func (t signedToken) serves(r *registration, now time.Time) bool {
	age := now.Sub(t.at)
	return t.key == r.Key && t.contact == r.Contact && age >= 0 && age < tokenReuse
}

// authorization returns the header for a request to a device (R2881).
func (s *Service) authorization(d *device, r *registration) (string, error) {
	now := time.Now().Round(0)
	s.mu.Lock()
	last := d.signed
	s.mu.Unlock()
	if last.serves(r, now) {
		return last.header, nil
	}
	origin := "https://" + strings.TrimSuffix(addressOf(r.url), ":"+httpsPort)
	header, err := r.signer.Authorization(origin, r.Contact, now)
	if err != nil {
		return "", err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d.signed = signedToken{header: header, key: r.Key, contact: r.Contact, at: now}
	return header, nil
}
