package signed

import (
	"fmt"
	"strings"
	"testing"
)

func workload(keys, fleet string, subjects ...string) *Issuer {
	return must(NewIssuer(IssuerSpec{Keys: keys, Fleet: fleet, May: []string{"publish"}, Subjects: subjects}, ""))
}

// Covers R900, R901 and R902.
func TestSubjectsGetTheirTablesGrant(t *testing.T) {
	k := testKey("a")
	keys := keyFile(t, keySet(k))
	s := Issuers{}.Replace([]*Issuer{workload(keys, "red", "ns:agents:*", "one"), workload(keys, "green", "repo:acme/*")})
	f := func(changes, want string) { t.Helper(); wantVerdict(t, s, sign(k, changes), want) }
	f(`"sub":"one","scope":"-","fleet":"-"`, "red [publish]")
	f(`"sub":"ns:agents:coder:1","scope":"sluice:operate","fleet":["a","b"]`, "red [publish]")
	f(`"sub":"repo:acme/app:ref:main","max_connections":2`, "green [publish]  2")
	f(`"sub":"one","aud":"other"`, "audience")
	for _, stranger := range []string{`"-"`, `""`, `["one"]`, `"One"`, `"one:x"`, `"ns:agents"`, `"ns:agents2:x"`, `"repo:acme-evil/app"`, `"*"`, `"ns:*"`} {
		f(`"sub":`+stranger, "subject (sub)")
	}
	wantVerdict(t, s, sign(testKey("b"), `"sub":"stranger"`), "signature")

	s = trust(IssuerSpec{Keys: keys, Fleet: "red", May: []string{"publish"}, Subjects: []string{"one"}, Claims: map[string]string{"sub": "nickname"}})
	f(`"sub":"two","nickname":"one"`, "subject (sub)")
	f(`"sub":"one","nickname":"two"`, "red [publish]")
	if token := must(s.Verify(sign(k, `"sub":"one","nickname":"two"`), epoch)); token.Sub != "one" {
		t.Errorf("the token's own subject is %q", token.Sub)
	}
}

// Covers R902.
func TestSubjectsOfOneIssuerMustNotOverlap(t *testing.T) {
	keys := keyFile(t, keySet())
	f := func(a, b, want string) {
		t.Helper()
		x, y := workload(keys, "red", strings.Fields(a)...), workload(keys, "red", strings.Fields(b)...)
		for _, err := range []error{x.CheckAgainst([]*Issuer{y}), y.CheckAgainst([]*Issuer{x})} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%.40s and %s: %v, want %s", a, b, err, want)
			}
		}
	}
	f("x a", "y a", "overlap")
	f("a:*", "a:*", "overlap")
	f("a:*", "a:b", "overlap")
	f("a:*", "a:b/*", "overlap")
	f("a:*", "a a/* ab:*", "<nil>")
	f(strings.Repeat("a ", maxSubjects-1), "b", "<nil>")
	f(strings.Repeat("a ", maxSubjects), "b", "fixed limit")
}

// Covers R614.
func TestChangedSettingsEndOnlyTheirTablesTokens(t *testing.T) {
	k := testKey("a")
	keys := keyFile(t, keySet(k))
	s := Issuers{}.Replace([]*Issuer{workload(keys, "red", "a", "b"), workload(keys, "red", "c")})
	a, c := must(s.Verify(sign(k, `"sub":"a"`), epoch)), must(s.Verify(sign(k, `"sub":"c"`), epoch))
	if next := s.Replace([]*Issuer{workload(keys, "red", "c"), workload(keys, "red", "b", "a")}); next.Ended(a) || next.Ended(c) {
		t.Error("a new order ended a token")
	}
	if next := s.Replace([]*Issuer{workload(keys, "red", "b"), workload(keys, "red", "c")}); !next.Ended(a) || next.Ended(c) {
		t.Errorf("after removing a subject: ended %v and %v", next.Ended(a), next.Ended(c))
	}
	token := must(trust(IssuerSpec{Keys: keys}).Verify(sign(k, ""), epoch))
	for _, spec := range []IssuerSpec{{Keys: keys, ScopePrefix: "x/"}, {Keys: keys, Fleets: map[string]string{"blue": "red"}}} {
		if !trust(spec).Ended(token) {
			t.Errorf("a token outlived the change to %+v", spec)
		}
	}
}
