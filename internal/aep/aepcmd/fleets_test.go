package aepcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const fleetsAccess = `grant = [
  { name = "operator", token = "operator", may = ["operate"] },
  { name = "reader", token = "reader", may = ["observe"] },
  { name = "customer", token = "customer", fleet = "red", may = ["operate"] },
  { name = "writer", token = "writer", may = ["publish"] },
  { name = "narrow", token = "narrow", may = ["observe"], filter = { agent = "probe" } },
]`

// Covers R3505.
func TestFleetsListsWhatTheTokenSees(t *testing.T) {
	access := (&fixture.Issuer{T: t, Dir: t.TempDir()}).Write("access.toml", fleetsAccess)
	p := fixture.Start(t, map[string]string{"AEP_TOKEN": "plain", "SLUICE_ACCESS": access})
	event := relaytest.Event{Session: "a"}.JSON()
	p.Post(t, event)
	f := func(token, args string, code int, want string) {
		t.Helper()
		o := sluice.Run(t, nil, []string{"AEP_TOKEN=" + token}, append([]string{"fleets", "--url", p.Addr}, strings.Fields(args)...)...)
		matches := o.Stdout == want
		if code != cmdline.ExitOK {
			matches = strings.Contains(o.Stderr, want)
		}
		if o.Code != code || !matches {
			t.Errorf("%s %s: exit %d, want %d with %q:\n%s%s", token, args, o.Code, code, want, o.Stdout, o.Stderr)
		}
	}
	const row = `{"fleet":%q,"events":%d,"bytes":%d,"connections":0,"refusals":0}` + "\n"
	own := fmt.Sprintf(row, "default", 1, len(event))
	red := fmt.Sprintf(row, "red", 0, 0)
	f("customer", "", cmdline.ExitOK, "FLEET  EVENTS  BYTES  CONNECTIONS  REFUSALS\nred    0       0 B    0            0\n")
	f("plain", "--json", cmdline.ExitOK, own+red)
	f("operator", "--json", cmdline.ExitOK, own+red)
	f("reader", "--json", cmdline.ExitOK, own)
	f("writer", "", cmdline.ExitFailed, "observe")
	f("narrow", "", cmdline.ExitFailed, "has a filter")
	f("plain", "red", cmdline.ExitUsage, "red")

	p = fixture.Start(t, nil) // a relay without tokens counts too
	p.Post(t, event)
	f("", "--json", cmdline.ExitOK, own)
}
