package team

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

const (
	// adapterSuffix ends the name of an adapter's grant. No person's name has a slash.
	adapterSuffix = "/adapter"
	// maxListedNames bounds the names in an error.
	maxListedNames = 20
)

var personName = regexp.MustCompile(`^[\pL\pN][\pL\pM\pN._@+-]{0,59}$`)

// NewPerson returns the grant of a person who is to be invited. The error is a
// [*auth.FieldError].
func NewPerson(name, fleet string, may []string) (*auth.Grant, error) {
	if !personName.MatchString(name) {
		return nil, &auth.FieldError{Field: "name", Err: errors.New("must be 1 to 60 letters, digits or . _ @ + -, and start with a letter or digit")}
	}
	return auth.GrantSpec{Name: name, Fleet: fleet, May: may}.Grant()
}

// Invite adds a person's grant and her adapter's, and returns their tokens
// (R1323). An empty address stands for the relay's first domain.
func (m Machine) Invite(person *auth.Grant, address string) (auth.Invitation, error) {
	i := auth.Invitation{URL: address, Token: newToken(), AdapterToken: newToken()}
	err := m.edit(func(a auth.AccessText, env map[string]string) (_ auth.AccessText, err error) {
		if slices.ContainsFunc(a.Grants(), grantsOf(person.Name, person.Fleet)) {
			return a, fmt.Errorf("%[1]s is already in the fleet %[2]s; for a new invitation, first run: sluice revoke %[1]s --fleet %[2]s", person.Name, person.Fleet)
		}
		if i.URL == "" {
			domains, err := ParseDomain(env[config.EnvDomain])
			if err != nil {
				return a, fmt.Errorf("the relay has no valid %s, so give its address with --address", config.EnvDomain)
			}
			i.URL = "https://" + domains[0]
		}
		if _, err := auth.ParseInvitation(i.Encode()); err != nil {
			return a, err
		}
		if a, err = a.With(i.Token, person.Name, person.Fleet, person.May); err != nil {
			return a, err
		}
		return a.With(i.AdapterToken, person.Name+adapterSuffix, person.Fleet, auth.Publish)
	})
	return i, err
}

// Revoke removes the grants of a person and of her adapter from a fleet, or from
// all if fleet is "" (R1325). It returns the fleets that she has left.
func (m Machine) Revoke(name, fleet string) (fleets []string, err error) {
	hers := grantsOf(name, fleet)
	err = m.edit(func(a auth.AccessText, _ map[string]string) (auth.AccessText, error) {
		for _, g := range a.Grants() {
			if hers(g) && !slices.Contains(fleets, g.Fleet) {
				fleets = append(fleets, g.Fleet)
			}
		}
		if fleets == nil {
			return a, notFound(a.Grants(), name, fleet)
		}
		return a.Without(hers)
	})
	return fleets, err
}

func grantsOf(name, fleet string) func(*auth.Grant) bool {
	return func(g *auth.Grant) bool {
		return (g.Name == name || g.Name == name+adapterSuffix) && (fleet == "" || g.Fleet == fleet)
	}
}

// notFound returns an error that lists who has access instead.
func notFound(grants []*auth.Grant, name, fleet string) error {
	missing := fmt.Sprintf("%q has no access", name)
	if fleet != "" {
		missing += fmt.Sprintf(" to the fleet %q", fleet)
	}
	people := map[string]bool{}
	for _, g := range grants {
		people[fmt.Sprintf("%s (%s)", strings.TrimSuffix(g.Name, adapterSuffix), g.Fleet)] = true
	}
	names := slices.Sorted(maps.Keys(people))
	if more := len(names) - maxListedNames; more > 0 {
		names = append(names[:maxListedNames], fmt.Sprintf("and %d more", more))
	} else if len(names) == 0 {
		names = []string{"nobody"}
	}
	return fmt.Errorf("%s; the access file lists %s", missing, strings.Join(names, ", "))
}
