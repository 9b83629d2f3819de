package team

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// ErrOtherForm means that a name which is equal under NFC keeps its access.
var ErrOtherForm = errors.New("the same name in another Unicode form still has access")

// NewPerson returns the grant of a person who is to be invited. The error is a
// [*auth.FieldError].
func NewPerson(name, fleet string, may []string, answersFor ...string) (*auth.Grant, error) {
	if !validName(name) {
		return nil, &auth.FieldError{Field: "name", Err: errors.New("must be 1 to 60 letters, digits or . _ @ + -, and start with a letter or digit")}
	}
	person, err := auth.GrantSpec{Name: name, Fleet: fleet, May: may, AnswersFor: answersFor}.Grant()
	if err != nil {
		return nil, err
	}
	if err := checkAnswersFor(person); err != nil {
		return nil, &auth.FieldError{Field: "answers_for", Err: err}
	}
	return person, nil
}

// Invited says what [Machine.Invite] has done.
type Invited struct {
	auth.Invitation
	Owners     bool   // sessions in her fleet have owners
	AccessFile string // a path
}

// Invite adds a person's grant and her adapter's, and returns their tokens
// (R1323). An empty address stands for the one that init was given. After
// [ErrNotInForce], the tokens are in the file too.
func (m Machine) Invite(person *auth.Grant, address string) (i Invited, warnings []string, err error) {
	i.Invitation = auth.Invitation{URL: address, Token: newToken(), AdapterToken: newToken()}
	err = m.edit(func(a auth.AccessText, env map[string]string) (_ auth.AccessText, err error) {
		if slices.ContainsFunc(a.Grants(), grantsOf(person.Name, person.Fleet)) {
			return a, fmt.Errorf("%[1]s is already in the fleet %[2]s; for a new invitation, first run: sluice revoke %[1]s --fleet %[2]s", person.Name, person.Fleet)
		}
		i.URL = cmp.Or(i.URL, defaultAddress(env))
		if i.URL == "" {
			return a, fmt.Errorf("the relay has no valid %s, so give its address with --address", config.EnvDomain)
		}
		if _, err := auth.ParseInvitation(i.Encode()); err != nil {
			return a, err
		}
		i.Owners = a.HasOwners(person.Fleet)
		i.AccessFile = m.path(env[config.EnvAccess])
		warnings = append(likelyTypos(a.Grants(), person), doubtfulAnswersFor(a, person)...)
		a, err = a.With(i.Token, person.Name, person.Fleet, person.May, person.AnswersFor...)
		if err != nil {
			return a, err
		}
		return a.With(i.AdapterToken, person.Name+adapterSuffix, person.Fleet, auth.Publish)
	})
	return i, warnings, err
}

// defaultAddress returns the relay's URL according to its variables, or "".
func defaultAddress(env map[string]string) string {
	if domains, err := ParseDomain(env[config.EnvDomain]); err == nil {
		return relayURL(domains[0])
	}
	return env[envURL]
}

// likelyTypos returns warnings about a new person's name and fleet (R1523).
func likelyTypos(grants []*auth.Grant, person *auth.Grant) (warnings []string) {
	if others := lookAlikes(grants, person.Name); others != "" {
		warnings = append(warnings, fmt.Sprintf("%s looks like %s, but is another name; revoking one leaves the other", spell(person.Name), others))
	}
	if others := otherForms(grants, person.Name, ""); others != "" {
		warnings = append(warnings, fmt.Sprintf("%v; %s", ErrOtherForm, howToRevoke(others)))
	}
	fleets := map[string]bool{}
	for _, g := range grants {
		fleets[g.Fleet] = true
	}
	if !fleets[person.Fleet] && person.Fleet != auth.DefaultFleet {
		warning := fmt.Sprintf("the fleet %s is new", person.Fleet)
		if len(fleets) > 0 {
			warning += "; the others are " + list(fleets)
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// Revoke removes the grants of a person and of her adapter from a fleet, or from
// all if fleet is "" (R1325). It returns the fleets that she has left. After
// [ErrOtherForm], the exact name is gone from the file too (R3051).
func (m Machine) Revoke(name, fleet string) (fleets, warnings []string, err error) {
	hers := grantsOf(name, fleet)
	var remaining string
	err = m.edit(func(a auth.AccessText, _ map[string]string) (auth.AccessText, error) {
		for _, g := range a.Grants() {
			if hers(g) && !slices.Contains(fleets, g.ListedFleet()) {
				fleets = append(fleets, g.ListedFleet())
			}
		}
		remaining = otherForms(a.Grants(), name, fleet)
		if fleets == nil {
			return a, notFound(a.Grants(), name, fleet)
		}
		if others := lookAlikes(a.Grants(), name); others != "" {
			warnings = []string{fmt.Sprintf("a look-alike name still has access: %s; if that is the same person, revoke it too", others)}
		}
		return a.Without(hers)
	})
	if Saved(err) && remaining != "" {
		otherForm := fmt.Errorf("removed %s from %s, but %w; %s", spell(name), strings.Join(fleets, ", "), ErrOtherForm, howToRevoke(remaining))
		err = errors.Join(err, otherForm)
	}
	return fleets, warnings, err
}

// howToRevoke words advice for the result of otherForms. It names no whole command,
// which would lack the operator's flags.
func howToRevoke(words string) string {
	return "to revoke that one, write the name in the command as " + words
}

func grantsOf(name, fleet string) func(*auth.Grant) bool {
	return func(g *auth.Grant) bool {
		return (g.Name == name || g.Name == name+adapterSuffix) && (fleet == "" || g.ListedFleet() == fleet)
	}
}

// notFound returns an error that lists who has access instead.
func notFound(grants []*auth.Grant, name, fleet string) error {
	missing := fmt.Sprintf("%q has no access", name)
	if fleet != "" {
		missing += fmt.Sprintf(" to the fleet %q", fleet)
	}
	if others := lookAlikes(grants, name); others != "" {
		if words := otherForms(grants, name, fleet); words != "" {
			return fmt.Errorf("%s, unlike %s: %w; %s", missing, others, ErrOtherForm, howToRevoke(words))
		}
		return fmt.Errorf("%s, but a look-alike name has access: %s", missing, others)
	}
	people := map[string]bool{}
	for _, g := range grants {
		people[fmt.Sprintf("%s (%s)", personOf(g), g.ListedFleet())] = true
	}
	return fmt.Errorf("%s; the access file lists %s", missing, cmp.Or(list(people), "nobody"))
}

// Person is somebody's access to one fleet, as sluice people prints it (R1524).
type Person struct {
	Name    string    `json:"name"`
	Fleet   string    `json:"fleet"`
	May     []string  `json:"may"`     // empty if only her adapter has a grant
	Adapter bool      `json:"adapter"` // her adapter has a grant
	Expires time.Time `json:"expires,omitzero"`

	AnswersFor []string `json:"answers_for,omitempty"`
}

// People returns those with access to a fleet, or to any if fleet is "". Names
// that look alike are next to each other.
func (m Machine) People(fleet string) (people []Person, warnings []string, _ error) {
	access, env, err := m.readAccess()
	if err != nil {
		return nil, nil, err
	}
	if refusal := m.checkReload(env); refusal != nil {
		warnings = append(warnings, refusal.Error())
	}
	grants := slices.DeleteFunc(access.Grants(), func(g *auth.Grant) bool { return fleet != "" && !g.Sees(fleet) })
	folded, named := map[string]string{}, map[[2]string]bool{}
	for _, g := range grants {
		folded[personOf(g)] = fold(personOf(g))
		named[[2]string{g.Name, g.ListedFleet()}] = true
	}
	for _, g := range grants {
		p := Person{Name: personOf(g), Fleet: g.ListedFleet(), May: []string{}, Expires: g.Expires}
		p.Adapter = named[[2]string{p.Name + adapterSuffix, p.Fleet}]
		if g.Name == p.Name {
			p.May = strings.Split(g.May.String(), ",")
			p.AnswersFor = g.AnswersFor
		} else if named[[2]string{p.Name, p.Fleet}] {
			continue // her own grant stands for both
		}
		people = append(people, p)
	}
	slices.SortStableFunc(people, func(a, b Person) int {
		return cmp.Or(cmp.Compare(folded[a.Name], folded[b.Name]), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Fleet, b.Fleet))
	})
	for i := 1; i < len(people); i++ {
		if a, b := people[i-1].Name, people[i].Name; a != b && folded[a] == folded[b] {
			warnings = append(warnings, fmt.Sprintf("%s and %s look alike, but are two names", spell(a), spell(b)))
		}
	}
	return people, warnings, nil
}
