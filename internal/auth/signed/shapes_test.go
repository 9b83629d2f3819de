package signed

import (
	"encoding/json"
	"testing"
)

// Covers R904, R905, R906 and R907.
func TestShapesOfClaims(t *testing.T) {
	k := testKey("a")
	path, spec := keyFile(t, keySet(k)), IssuerSpec{}
	f := func(changes, want string) {
		t.Helper()
		spec.Keys = path
		wantVerdict(t, trust(spec), sign(k, changes), want)
	}
	f(`"scope":{"sluice:observe":{"1":"a"},"sluice:control":true,"other":1}`, "blue [control observe]")
	f(`"scope":{"sluice:observe":false,"sluice:control":null,"not sluice:operate":1}`, "no scope")
	for _, one := range []string{`["red"]`, `["red","red"]`, `{"red":{"id":1}}`, `{"red":1,"green":false}`} {
		f(`"fleet":`+one, "red [observe]")
	}
	f(`"fleet":42`, "42 [observe]")
	f(`"fleet":4.2`, "wrong type")
	f(`"fleet":[["red"]]`, "wrong type")
	f(`"fleet":"Red"`, "Red [observe]") // the caller refuses the name

	spec = IssuerSpec{Fleet: "red"}
	f(`"fleet":null`, "red [observe]")
	for _, notOne := range []string{`[]`, `{}`, `[""]`, `[null]`, `["red",""]`, `["red","green"]`, `{"red":1,"green":1}`} {
		f(`"fleet":`+notOne, "exactly one fleet")
	}

	spec = IssuerSpec{Fleets: map[string]string{"org_AbC": "red", "org_abc": "green", "9007199254740993": "red"}}
	f(`"fleet":"org_AbC"`, "red [observe]")
	f(`"fleet":{"org_abc":{}}`, "green [observe]")
	f(`"fleet":[9007199254740993,"org_AbC"]`, "red [observe]")
	f(`"fleet":["org_AbC","org_abc"]`, "exactly one fleet")
	f(`"fleet":"-"`, "no fleet")
	for _, unknown := range []string{`"ORG_ABC"`, `"red"`, `9007199254740992`, `["org_AbC","x"]`} {
		f(`"fleet":`+unknown, "not among its issuer's fleets")
	}

	spec = IssuerSpec{ScopePrefix: "relay/"}
	f(`"scope":"relay/publish sluice:operate"`, "blue [publish]")
	f(``, "such as relay/observe")

	spec = IssuerSpec{Audience: "app", Claims: map[string]string{"aud": "client_id"}}
	f(`"aud":"-","client_id":"app"`, "blue [observe]")
	f(`"aud":"app","client_id":"other"`, "audience")
	f(`"aud":"app"`, "audience")
}

func FuzzClaims(f *testing.F) {
	f.Add(`{"fleet":["a",1],"scope":{"sluice:observe":{}}}`)
	f.Add(`{"fleet":{"a":null},"scope":["x y"]}`)
	spec := &IssuerSpec{Fleets: map[string]string{"a": "red", "1": "red"}}
	f.Fuzz(func(t *testing.T, text string) {
		var m members
		_ = json.Unmarshal([]byte(text), &m)
		r, _ := m.read(spec)
		if c, _ := r.under(spec, ""); c.Fleet != "" && c.Fleet != "red" {
			t.Errorf("the fleet %q is not in the table", c.Fleet)
		}
	})
}
