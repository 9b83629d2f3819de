package auth

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// Covers R1710.
func TestOwnersFollowTheFleetsTable(t *testing.T) {
	c := mustParseAccess(t, "[fleet_defaults]\nowners = true\n[fleet.red]\nowners = false\n[fleet.green]\nbuffer = 5\n")
	for fleet, want := range map[string]bool{"blue": true, "green": true, "red": false, DefaultFleet: true} {
		if got := c.HasOwners(fleet); got != want {
			t.Errorf("%s: %t, want %t", fleet, got, want)
		}
	}
	if mustParseAccess(t, "[fleet_defaults]\nowners = true\n[fleet.default]\nowners = false\n").HasOwners(DefaultFleet) {
		t.Error("[fleet.default] must win")
	}
	if mustParseAccess(t, wallGrant).HasOwners(DefaultFleet) {
		t.Error("owners are on without the key")
	}
	owned := mustParseAccess(t, "[fleet.default]\nowners = true\n")
	if !owned.HasOwners(DefaultFleet) || owned.ChangesBounds(mustParseAccess(t, wallGrant)) {
		t.Error("owners in [fleet.default] must apply without a restart")
	}
}

// Covers R1710, R1714.
func TestInvalidOwnerSettingsAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"[fleet.blue]\nowners = 'true'\n":                                               "owners: must be true or false",
		wallGrant + "answers_for = 'ann'\n":                                             "answers_for: must be a list",
		wallGrant + "answers_for = ['a', '']\n":                                         "answers_for: entry 2",
		wallGrant + "answers_for = ['an*']\n":                                           "answers_for: entry 1",
		wallGrant + "answers_for = [" + strings.Repeat("'a',", maxAnswersFor+1) + "]\n": "more than 256",
	} {
		if _, err := ParseAccess("access.toml", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: %v, want %q", text, err, want)
		}
	}
}

// Covers R605.
func TestAChangeOfAnswersForEndsTheGrant(t *testing.T) {
	a := New()
	loadAccess(t, a, wallGrant+"answers_for = ['*']\n")
	g := grantInURL(t, a, "s3cret")
	loadAccess(t, a, wallGrant+"answers_for = ['ann']\n")
	if a.Ended(g, g.Expires) == nil {
		t.Error("the grant still answers for everybody")
	}
}

// Covers R2520.
func TestHolderIsTheSubjectWhateverItsName(t *testing.T) {
	holder := func(issuer, sub, name, id string) string {
		t.Helper()
		g, err := grantOf(&signed.Token{Sub: sub, Claims: signed.Claims{Issuer: issuer, Subject: name, ID: id, May: []string{"publish"}}})
		if err != nil {
			t.Fatal(err)
		}
		return g.Holder()
	}
	first := holder("ci", "deploy", "deploy", "1")
	if renewed := holder("ci", "deploy", "renamed", "2"); renewed != first {
		t.Errorf("a renewed token is %s, want %s", renewed, first)
	}
	listed, err := GrantSpec{Name: "deploy", May: []string{"publish"}}.Grant()
	if err != nil {
		t.Fatal(err)
	}
	for what, other := range map[string]string{
		"another subject with its name": holder("ci", "test", "deploy", "1"),
		"another issuer's subject":      holder("cd", "deploy", "deploy", "1"),
		"the same letters":              holder("cid", "eploy", "deploy", "1"),
		"a listed grant":                listed.Holder(),
		"a plain token":                 plainGrant.Holder(),
	} {
		if other == first || other == "" {
			t.Errorf("%s is the holder %q", what, other)
		}
	}
	// Histories have these values.
	if got, want := first+" "+listed.Holder(), "7ccdd99b88f2f28f133f723e8ee5d59a c31e489a53e906030e82604607630f25"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Covers R5012.
func TestAnIssuersTokensWithoutASubjectAreOneAsker(t *testing.T) {
	asker := func(issuer, sub, id string) string {
		t.Helper()
		g, err := grantOf(&signed.Token{Sub: sub, Claims: signed.Claims{Issuer: issuer, Subject: sub, ID: id, May: []string{"publish"}}})
		if err != nil {
			t.Fatal(err)
		}
		return g.Asker()
	}
	if asker("ci", "", "1") != asker("ci", "", "2") || asker("ci", "a", "1") != asker("ci", "a", "2") {
		t.Error("a renewed token is another asker")
	}
	distinct := map[string]bool{asker("ci", "", "1"): true, asker("cd", "", "1"): true, asker("ci", "a", "1"): true, asker("ci", "b", "1"): true}
	if len(distinct) != 4 {
		t.Errorf("two issuers or subjects are one asker: %v", distinct)
	}
}
