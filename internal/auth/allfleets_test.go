package auth

import (
	"fmt"
	"strings"
	"testing"
)

// Covers R3527.
func TestGrantOfAllFleetsOnlyObserves(t *testing.T) {
	const archive = "[[grant]]\nname = 'ann'\ntoken = 'listed'\nfleet = '*'\n"
	r := newReloader(t)
	r.load(archive + "may = ['observe']")
	g, err := r.grant("listed")
	r.check(err)
	if !g.Sees("blue") || g.IsPlain() || g.MayAnswer("ann") || g.ActsAsHolder(plainGrant.Holder()) || r.Counts()[0].Fleet != "*" {
		t.Errorf("the grant is %+v", g)
	}
	for text, want := range map[string]string{
		archive + "may = ['observe', 'publish']":           "line 5: may",
		archive + "may = ['observe', 'control']":           "line 5: may",
		archive + "may = ['operate']":                      "line 5: may",
		archive + "may = ['observe']\nanswers_for = ['*']": "line 6: answers_for",
		jwksIssuer + "fleet = '*'":                         "line 3: fleet",
		jwksIssuer + "fleets = {id = '*'}":                 "line 3: fleets",
	} {
		if _, err := ParseAccess("f", []byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// Covers R3527.
func TestSignedTokenCannotClaimAllFleets(t *testing.T) {
	r := newReloader(t)
	r.load(peopleTable)
	for _, fleet := range []string{`"*"`, `["*"]`, `{"*":true}`} {
		_, err := r.grant(signClaims(`"iss":"sluice","aud":"sluice","scope":"sluice:observe","fleet":` + fleet))
		if !strings.Contains(fmt.Sprint(err), "fleet: must be") {
			t.Errorf("fleet %s: %v", fleet, err)
		}
	}
}
