package auth

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// Covers R4791, R4792, R5018.
func TestRevokedBeforeEndsOnlyItsFleetOrSubject(t *testing.T) {
	const (
		at      = "revoked_before=2023-11-14T22:13:20Z;" // 1700000000
		pods    = clusterTable + "namespaces=['*'];"
		account = "subject.'system:serviceaccount:blue:agent'."
		grant   = "[[grant]];name='n';fleet='blue';may=['observe'];token='listed';"
	)
	f := func(token, before, added string, want error) {
		t.Helper()
		r := newReloader(t)
		r.load(before)
		g, err := r.verify(token)
		r.check(err)
		device, older := r.stored(g), r.stored(g)
		if older.Signed != nil {
			older.Signed.Said = nil // as 1.2.0 has stored it
		}
		r.load(before + added)
		if got := r.IsRevoked(device); got != (want != nil) {
			t.Errorf("%s: IsRevoked is %t", added, got)
		}
		_, request := r.verify(token)
		_, notified := r.Resolve(device, time.Now())
		_, olderNotified := r.Resolve(older, time.Now())
		for n, err := range []error{r.Ended(g, time.Now()), request, notified, olderNotified} {
			if !errors.Is(err, want) {
				t.Errorf("%s: check %d gives %v, want %v", added, n, err, want)
			}
		}
	}
	earlier := tokenIssuedAt(`"iat":1699999999,`)
	for _, added := range []string{
		"[fleet.blue];" + account + at,
		"[fleet.blue];" + at, account + at, "[issuer.subject.'system:serviceaccount:blue:agent'];" + at,
		clusterTable + "namespaces=['green'];" + account + at, // another table of its issuer
		account + at + clusterTable + "namespaces=['green'];" + account + "revoked_before=2020-01-01T00:00:00Z",
	} {
		f(earlier, pods, added, ErrRevoked)
		f(tokenIssuedAt(""), pods, added, ErrRevoked)
		f(tokenIssuedAt(`"iat":1700000000,`), pods, added, nil)
		f("listed", grant+pods, added, nil)
	}
	f(earlier, pods, "[fleet.green];"+at, nil)
	f(earlier, pods, "[fleet.green];"+account+at, nil)
	f(earlier, pods, "[fleet.blue];subject.other."+at, nil)
	f(earlier, pods, "subject.'system:serviceaccount:blue:other'."+at, nil)
	f(earlier, pods, peopleTable+account+at, nil) // another issuer

	const later = "revoked_before=2025-01-01T00:00:00Z"
	f(signClaims(personClaims), peopleTable+"claims.sub='other';", "subject.ann."+later, ErrRevoked)
	f(signClaims(personClaims), peopleTable+"claims.sub='other';", "subject.green."+later, ErrRevoked)
	f(signClaims(personClaims), peopleTable+"claims.sub='other';", "[fleet.blue];subject.ann."+later, ErrRevoked)
	f(signClaims(personClaims), peopleTable+"claims.sub='other';", "[fleet.blue];subject.green."+later, ErrRevoked)
	f(signClaims(personClaims), peopleTable+"claims.sub='other';", "[fleet.red];subject.ann."+later, nil)
	f(signClaims(personClaims), peopleTable+"fleets={blue='default'};", "[fleet.default];"+later, ErrRevoked)
	f(signClaims(personClaims), peopleTable+"fleets={blue='default'};", "[fleet.default];subject.ann."+later, ErrRevoked)
}

// Covers R4791.
func TestARevokedFleetIsNeitherNamedNorWithheld(t *testing.T) {
	const at = "revoked_before=2020-01-01T00:00:00Z;"
	r := newReloader(t)
	r.StartWithholding()
	r.load("[fleet.blue];" + at + "[fleet.red];buffer=7;" + at + "[fleet.green];[fleet.amber];subject.ann." + at)
	if named := r.NamedFleets(); named["blue"] || named["amber"] || !named["red"] || !named["green"] {
		t.Errorf("named fleets: %v", named)
	}
	r.check(r.Withheld("blue"))
	r.check(r.Withheld("amber"))
}

// Covers R4791, R4792.
func TestRevokedBeforeErrors(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := ParseAccess("f", []byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	const at = "revoked_before = 2020-01-01T00:00:00Z"
	f("[fleet.blue]\nrevoked_before = 2020-01-01", "line 2: revoked_before: must be a time with a zone")
	f("[fleet_defaults]\n"+at, "line 2: unknown key")
	f("[fleet_defaults]\nsubject.ann."+at, "unknown key")
	for _, header := range []string{jwksIssuer, "[fleet.blue]\n"} {
		f(header+"subject.ann.revoked_before = '2020'", "revoked_before: must be a time with a zone")
		f(header+"subject = 'ann'", "subject: must be a table")
		for _, line := range []string{"subject.ann = 2020-01-01T00:00:00Z", "subject.ann = {}", "subject.example.com." + at, "subject." + at} {
			f(header+line, "with the name in quotes")
		}
		f(header+"subject.'ci/*'."+at, "exact subject")
		f(header+"subject.''."+at, "exact subject")
		f(header+"subject.'ann@example.com'."+at, "<nil>")
	}
}

// Covers R5018.
func TestAnApproverIsRevokedByRemovalButNotByExpiryOrNewRights(t *testing.T) {
	r := newReloader(t)
	r.load(clusterTable + "namespaces=['*'];")
	g, err := r.verify(tokenIssuedAt(""))
	r.check(err)
	approver := r.stored(g)
	approver.Signed.Until = time.Unix(1, 0)
	approver.Signed.Said.Expires = time.Unix(1, 0)
	approver.Signed.Key = []byte("rotated")
	approver.Signed.May = []string{"operate"}
	for access, want := range map[string]bool{
		clusterTable + "namespaces=['*'];":     false,
		clusterTable + "namespaces=['green'];": true,
		peopleTable:                            true,
	} {
		r.load(access)
		if got := r.IsRevoked(approver); got != want {
			t.Errorf("%s: got %t", access, got)
		}
	}
}
