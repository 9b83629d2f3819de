package auth

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

// Covers R612.
func TestAnEmptyFilterIsAcceptedWithOneWarningForEachIssuer(t *testing.T) {
	const file = peopleTable + peopleTable + "issuer='other';claims.filter='only'"
	r := newReloader(t)
	r.load(file)
	present := func(issuer, claim string) error {
		_, err := r.grant(signClaims(fmt.Sprintf(`"iss":%q,"aud":"sluice","fleet":"blue","scope":"sluice:observe",%s`, issuer, claim)))
		return err
	}
	f := func(issuer, claim string, want int) {
		t.Helper()
		r.check(present(issuer, claim))
		var log strings.Builder
		stop := r.WatchKeys(slog.New(slog.NewTextHandler(&log, nil)), func() {})
		stop()
		got := log.String()
		if strings.Count(got, "level=WARN") != want || strings.Count(got, "issuer="+issuer) != want {
			t.Errorf("%s of %s: logged %q, want %d warnings", claim, issuer, got, want)
		}
	}
	if present("sluice", `"filter":{},"capture":"bad"`) == nil {
		t.Fatal("an invalid token was accepted")
	}
	f("sluice", `"sub":"server"`, 0)
	f("sluice", `"filter":{"chatuser":"ann"}`, 0)
	f("sluice", `"filter":{}`, 1)
	f("sluice", `"filter":{},"sub":"bob"`, 0)
	f("other", `"filter":{}`, 0)
	f("other", `"only":"{ }"`, 1)

	// A reload forgets only the issuers that it removes.
	r.load(peopleTable)
	f("sluice", `"filter":{}`, 0)
	r.load(file)
	f("other", `"only":{}`, 1)
}
