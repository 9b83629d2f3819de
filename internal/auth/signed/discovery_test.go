package signed

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// Covers R910.
func TestDiscoveryDocument(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if address, err := parseDiscovery([]byte(text), "https://a.example"); !strings.Contains(fmt.Sprint(address, err), want) {
			t.Errorf("%s: %q, %v, want %q", text, address, err, want)
		}
	}
	f(`{"issuer":"https://a.example","jwks_uri":"https://b.example/k"}`, "https://b.example/k")
	f(`{"issuer":"https://a.example/","jwks_uri":"https://b.example/k"}`, `for the issuer "https://a.example/"`)
	f(`{"issuer":"https://a.example"}`, "with a jwks_uri")
	f(`<html>`, "with a jwks_uri")
	for _, address := range []string{"http://b.example/k", "http://localhost/k", "keys.json", "file:///keys.json", "%"} {
		f(`{"issuer":"https://a.example","jwks_uri":"`+address+`"}`, "must start with https://")
	}
}

// Covers R902, R910 and R912.
func TestDiscoveryServesAllTablesAndFollowsTheKeys(t *testing.T) {
	var requests atomic.Int32
	var current atomic.Value // the name of the key, and of its set
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		switch name := current.Load().(string); {
		case name != "" && r.URL.Path == "/tenant"+discoveryPath:
			_, _ = fmt.Fprintf(w, `{"issuer":"http://%s/tenant/","jwks_uri":"http://%[1]s/%s"}`, r.Host, name)
		case r.URL.Path == "/"+name:
			_, _ = io.WriteString(w, keySet(testKey(name)))
		default:
			http.NotFound(w, r)
		}
	}))
	defer provider.Close()
	name, now := provider.URL+"/tenant/", epoch
	var s Issuers
	f := func(served, signer, wantErr string, wantRequests int32) {
		t.Helper()
		current.Store(served)
		var tables []*Issuer
		for _, sub := range []string{"x", "y"} {
			tables = append(tables, must(NewIssuer(IssuerSpec{Issuer: name, Fleet: "red", May: []string{"publish"}, Subjects: []string{sub}}, "")))
		}
		s, now = s.Replace(tables), now.Add(refreshInterval)
		s.Poll(now)
		settle(s[name][0], now)
		wantVerdict(t, s, sign(testKey(signer), `"sub":"y","iss":"`+name+`"`), "red [publish]")
		if all := s.Status(); len(all) != 1 || all[0].Keys != 1 || !strings.Contains(fmt.Sprint(all[0].Err), wantErr) || requests.Load() != wantRequests {
			t.Errorf("serving %q: %v after %d requests", served, all, requests.Load())
		}
	}
	f("a", "a", "<nil>", 2)
	f("", "a", "OpenID discovery: the server answered with status 404", 3)
	f("b", "b", "<nil>", 5)
}

func FuzzParseDiscovery(f *testing.F) {
	f.Add(`{"issuer":"https://a.example","jwks_uri":"https://b.example/k"}`)
	f.Fuzz(func(t *testing.T, text string) {
		if address, err := parseDiscovery([]byte(text), "https://a.example"); err == nil && !strings.HasPrefix(strings.ToLower(address), "https://") {
			t.Errorf("accepted %q", address)
		}
	})
}
