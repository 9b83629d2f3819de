package interop

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	audience     = "urn:example:relay"
	clientSecret = "secret-of-the-tests"
)

var (
	packages   = nodetest.Packages{Names: []string{"oidc-provider"}}
	algorithms = []string{"RS256", "PS256", "ES256", "EdDSA", "Ed25519"}
)

// Covers R900, R902, R905, R907, R908 and R910.
func TestTokensOfARealProvider(t *testing.T) {
	var provider struct{ Issuer string }
	nodetest.Run(t, packages.Modules(t), map[string]any{"algorithms": algorithms, "secret": clientSecret}, "provider.mjs").Next(&provider)
	table := fmt.Sprintf("[[issuer]]\nissuer = %q\naudience = %q\n", provider.Issuer, audience)
	signIn := func(t *testing.T, f *fixture.Issuer, algorithm, resource, scope string) *fixture.Relay {
		t.Helper()
		res, err := http.PostForm(provider.Issuer+"/token", url.Values{
			"grant_type": {"client_credentials"}, "client_id": {"agent:" + algorithm}, "client_secret": {clientSecret},
			"resource": {resource}, "scope": {scope},
		})
		fixture.NoError(t, err)
		defer func() { _ = res.Body.Close() }()
		var body map[string]any
		fixture.NoError(t, json.NewDecoder(res.Body).Decode(&body))
		token, ok := body["access_token"].(string)
		if !ok {
			t.Fatalf("%s: the provider answers %v", algorithm, body)
		}
		return &fixture.Relay{Addr: f.Addr, Token: token}
	}
	wantSessions := func(t *testing.T, client *fixture.Relay, status int, text string) {
		t.Helper()
		fixture.WantStatusText(t, "/sessions", client.Get(t, "/sessions", client.Auth()...), status, text)
	}

	t.Run("scopes", func(t *testing.T) {
		f := fixture.StartIssuer(t, table+"scope_prefix = 'relay/'\nclaims.fleet = 'org_id'\nfleets.org_AbC123 = 'blue'\n")
		signIn(t, f, "RS256", audience, "relay/publish").Post(t, relaytest.Event{Session: "s"}.JSON())
		for _, algorithm := range algorithms {
			wantSessions(t, signIn(t, f, algorithm, audience, "relay/observe"), 200, `"fleet":"blue"`)
		}
		wantSessions(t, signIn(t, f, "RS256", audience, "relay/publish"), 403, "observe")
		wantSessions(t, signIn(t, f, "RS256", audience, ""), 401, "no scope")
		wantSessions(t, signIn(t, f, "RS256", "urn:example:other", "relay/observe"), 401, "audience")
	})
	t.Run("subjects", func(t *testing.T) {
		f := fixture.StartIssuer(t, table+"fleet = 'red'\nmay = ['publish']\nsubjects = ['agent:RS256']\n"+
			table+"fleet = 'red'\nmay = ['observe']\nsubjects = ['agent:ES256']\n")
		signIn(t, f, "RS256", audience, "").Post(t, relaytest.Event{Session: "s"}.JSON())
		wantSessions(t, signIn(t, f, "ES256", audience, ""), 200, `"fleet":"red"`)
		wantSessions(t, signIn(t, f, "RS256", audience, "relay/observe"), 403, "observe")
		wantSessions(t, signIn(t, f, "EdDSA", audience, "relay/observe"), 401, "subject")
	})
}
