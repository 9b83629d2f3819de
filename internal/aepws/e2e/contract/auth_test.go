package contract

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// B7: which token opens a session under which settings.
func TestAEPWSTokens(t *testing.T) {
	check := func(env map[string]string, admitted map[string]bool) {
		t.Helper()
		env["AEP_HOST"], env["SLUICE_SURFACES"] = "127.0.0.1", "aep,aepws"
		f := fixture.Start(t, env)
		for token, want := range admitted {
			w := f.AEPWSSocket(t, "")
			if token == "" {
				w.Say(`{"type":"session.opened"}`)
			} else {
				w.Say(`{"type":"session.opened","authorization":{"scheme":"bearer","token":"` + token + `"}}`)
			}
			if e, _ := w.Receive(); (e.Type == "session.ready") != want {
				t.Errorf("%v, token %q: %+v", env, token, e)
			}
			_ = w.Close()
		}
		if warned := strings.Contains(f.Log.String(), "binding is open without a token"); warned != admitted[""] {
			t.Errorf("%v: warned %t", env, warned)
		}
	}
	check(map[string]string{"AEP_TOKEN": "relay"}, map[string]bool{"": false, "wrong": false, "relay": true})
	check(map[string]string{"AEP_TOKEN": "relay", "AEPWS_ALLOW_OPEN": "1"}, map[string]bool{"": true, "relay": true})
	check(map[string]string{"AEP_TOKEN": "relay", "AEPWS_TOKEN": "own", "AEPWS_ALLOW_OPEN": "1"},
		map[string]bool{"": false, "relay": false, "own": true})
}

// B8: without a token, a request that a proxy forwards under a public name is
// refused unless the settings allow it. Foreign pages stay out either way.
func TestAEPWSHostGuard(t *testing.T) {
	check := func(name, value string, want int) {
		t.Helper()
		f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aepws", name: value})
		for origin, want := range map[string]int{"": want, "Origin: https://other.example\r\n": http.StatusForbidden} {
			r, err := relaytest.Do(f.Addr, "GET", "GET /aep HTTP/1.1\r\nHost: relay.example\r\n"+origin+"\r\n", poll.Patience)
			if err != nil || r.Status != want {
				t.Errorf("%s=%s %q: %+v, %v, want %d", name, value, origin, r, err, want)
			}
		}
	}
	check("AEPWS_ALLOW_OPEN", "0", http.StatusForbidden)
	check("AEPWS_ALLOW_OPEN", "1", http.StatusUpgradeRequired)
	check("AEP_ORIGINS", "https://relay.example", http.StatusUpgradeRequired)
}
