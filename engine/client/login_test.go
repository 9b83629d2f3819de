package client

import (
	"encoding/base64"
	"strings"
	"testing"
)

func invitationTo(address string) string {
	return invitationPrefix + base64.RawURLEncoding.EncodeToString(encode(object{"url": address, "token": "own", "adapter_token": "adapter"}))
}

// R1303
func TestNormalAddress(t *testing.T) {
	f := func(address, want string, wantSecure bool) {
		t.Helper()
		got, secure, err := normalAddress(address)
		if got != want || secure != wantSecure || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v, %v", address, got, secure, err)
		}
	}
	f("https://Relay.Example:443/team/", "https://relay.example/team", true)
	f("relay.example:80", "http://relay.example", false)
	f("http://[::1]:8787", "http://[::1]:8787", true)
	f("http://127.0.0.1.example", "http://127.0.0.1.example", false)
	for _, bad := range []string{"unix:/run/s", "ws://a", "http://u:p@a", "http://a?", "http://a#b", "http://", invitationTo("https://a")} {
		f(bad, "", false)
	}
}

// R1536
func FuzzInvitationStaysAtItsAddress(f *testing.F) {
	const team = "https://relay.example"
	f.Add("Join us:\n> "+invitationTo(team)+"\nSee you", "")
	f.Add(invitationTo(team), "https://other.example")
	f.Add(invitationTo("http://relay.example"), "")
	f.Add(invitationTo(team)[:40], team)
	f.Add("e30.eyJleHAiOjF9.x", team)
	f.Fuzz(func(t *testing.T, token, address string) {
		expiry(token)
		address, _, _ = normalAddress(address)
		l, err := loginOf(token, address)
		if err != nil {
			if strings.Contains(err.Error(), invitationPrefix) {
				t.Errorf("the error quotes an invitation: %v", err)
			}
			return
		}
		_, secure, _ := normalAddress(l.URL)
		isElsewhere := address != "" && l.URL != address
		if isElsewhere || (hasInvitation(token) && !secure) || !isToken(l.Token) || !isToken(l.AdapterToken) {
			t.Errorf("%+v goes to %q", l, address)
		}
	})
}
