package auth

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// wantVerdict wants a text in the reason for refusing a token, or "<nil>".
func (r reloader) wantVerdict(claims, want string) {
	r.t.Helper()
	_, err := r.verify(signPayload(`{"iss":"sluice","aud":"sluice","scope":"sluice:observe",` + claims + `}`))
	if !strings.Contains(fmt.Sprint(err), want) {
		r.t.Errorf("%s: got %v, want %q", claims, err, want)
	}
}

// Covers R612.
func TestAnEmptyFilterIsRefused(t *testing.T) {
	const start = `"exp":9000000000,"fleet":"blue",`
	r := newReloader(t)
	r.load(peopleTable)
	for _, filter := range []string{`{}`, `{ }`, `"{}"`, `" {\n} "`, `{"severity":{}}`, `"{\"severity\":{ }}"`} {
		r.wantVerdict(start+`"filter":`+filter, "filter has no value")
	}
	r.wantVerdict(start+`"filter":{"chatuser":"ann"}`, "<nil>")
	r.wantVerdict(start+`"filter":{"severity":{"gte":"debug"}}`, "<nil>")
	r.wantVerdict(start+`"filter":{"severity":{},"chatuser":"ann"}`, "<nil>")
	r.wantVerdict(start+`"only":{}`, "<nil>")

	g, err := r.grant(signClaims(personClaims))
	r.check(err)
	device := r.stored(g)
	device.Signed.Filter = "{}" // as 1.11.0 has stored it
	if _, err := r.Resolve(device, time.Now()); err == nil {
		t.Error("a device with the filter {} still gets notifications")
	}

	r.load(peopleTable + "claims.filter='only'")
	r.wantVerdict(start+`"only":{ }`, "filter has no value")
}

// Covers R611.
func TestAnExpiryAfterTheYear9999IsRefused(t *testing.T) {
	r := newReloader(t)
	r.load(peopleTable)
	// The end of that year: exact, rounded up, and in the last time zone.
	for _, exp := range []string{"253402300799", "253402300800", "253402344000"} {
		r.wantVerdict(`"fleet":"blue","exp":`+exp, "<nil>")
	}
	for _, exp := range []string{"253402344001", "1700000000000", `"1700000000000"`, "1.7e18"} {
		r.wantVerdict(`"fleet":"blue","exp":`+exp, "not milliseconds")
	}
	r.wantVerdict(`"fleet":"blue","exp":1e300`, "wrong type")
}

// Covers R907.
func TestAMappedClaimYieldsDefaultOnlyIfItsTableNamesIt(t *testing.T) {
	f := func(file, claim, want string) {
		t.Helper()
		r := newReloader(t)
		r.load(peopleTable + file)
		r.wantVerdict(`"exp":9000000000,`+claim, want)
	}
	const mapped, refused = "claims.fleet='org';", "yields the fleet default only if"
	for _, org := range []string{`"default"`, `["default"]`, `{"default":true}`} {
		f(mapped, `"org":`+org, refused)
	}
	f(mapped+"[fleet.default];buffer=1;"+peopleTable+"issuer='other';fleet='default'", `"org":"default"`, refused)
	f(mapped+"fleets={staff='default'}", `"org":"default"`, "not among")
	f(mapped+"fleets={staff='default'}", `"org":"staff"`, "<nil>")
	f(mapped+"fleet='default'", `"org":"default"`, "<nil>")
	f(mapped, `"org":"acme"`, "<nil>")
	f("claims.sub='name'", `"fleet":"default"`, "<nil>")
}
