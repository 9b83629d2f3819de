package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const workloadIssuer = jwksIssuer + "fleet = 'a'\nmay = ['publish']\n"

// Covers R900, R901, R902, R904, R907 and R910.
func TestIssuerErrorsNameTheLine(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := ParseAccess("f", []byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	f(jwksIssuer+"subjects = ['x']\nfleet = 'a'", "line 3: subjects needs both may and fleet")
	f(jwksIssuer+"subjects = ['x']\nmay = ['publish']", "line 3: subjects needs both may and fleet")
	f(workloadIssuer+"subjects = []", "line 5: subjects is empty")
	f(workloadIssuer+"subjects = 'x'", "line 5: subjects: must be a list")
	f(workloadIssuer+"subjects = ['x']\nclaims.scope = 'roles'", "no effect")
	for _, entry := range []string{"", "*", ":*", "repo:acme*", "a:*:b", "a:*/*"} {
		f(workloadIssuer+"subjects = ['x', '"+entry+"']", "line 5: subjects: entry 2")
	}
	first := workloadIssuer + "subjects = ['a:*']\n"
	f(first+workloadIssuer+"subjects = ['b:*']", "<nil>")
	f(first+workloadIssuer+"subjects = ['a:*']\nissuer = 'other'", "<nil>")
	f(first+workloadIssuer+"subjects = ['a:b']", "line 10: subjects overlap with those of [[issuer]] number 1")
	f(first+jwksIssuer, "line 6: issuer: another")
	f(jwksIssuer+first, "line 3: issuer: another")

	f(jwksIssuer+"claims.aud = 'client_id'", "line 3: claims: aud needs an explicit audience")
	f(jwksIssuer+"claims.aud = 'client_id'\naudience = 'sluice'", "<nil>")
	for _, line := range []string{
		"claims = {iss = 'x'}", "claims = {exp = 'x'}", "scope_prefix = ''", "scope_prefix = 'a b'",
		"fleets = {}", "fleets = ['a']", "fleets = {A = 'B'}", "fleets = {A = ''}", "fleets = {a.b = 'c'}",
	} {
		f(jwksIssuer+line, "line 3: "+strings.Fields(line)[0])
	}
	f(workloadIssuer+"fleets.A = 'a'", "line 5: fleets cannot be combined with fleet")

	f("[[issuer]]\nissuer = 'https://login.example'", "<nil>")
	f("[[issuer]]\nissuer = 'http://login.example'", "line 1: keys is missing")
}

// Covers R907.
func TestFleetsOfAnIssuersTableAreItsOnlyOnes(t *testing.T) {
	c := mustParseAccess(t, jwksIssuer+"fleets = {A = 'a', B = 'b', C = 'b'}")
	fleets, _ := c.BufferBound(BufferLimits{})
	if names := slices.Sorted(maps.Keys(c.namedFleets())); fleets != 3 || !slices.Equal(names, []string{"a", "b", DefaultFleet}) {
		t.Errorf("%d fleets, named %v", fleets, names)
	}
}
