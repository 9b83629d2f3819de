package auth

import (
	"strings"
	"testing"
)

// Covers R1710.
func TestOwnersFollowTheFleetsTable(t *testing.T) {
	c := mustParseAccess(t, "[fleet_defaults]\nowners = true\n[fleet.red]\nowners = false\n[fleet.green]\nbuffer = 5\n")
	for fleet, want := range map[string]bool{"blue": true, "green": true, "red": false, DefaultFleet: false} {
		if got := c.HasOwners(fleet); got != want {
			t.Errorf("%s: %t, want %t", fleet, got, want)
		}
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
