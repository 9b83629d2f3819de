package client

import (
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/engine/client/logins"
)

// R1300, R1303
func TestLoginAddress(t *testing.T) {
	for address, want := range map[string]string{
		"https://Relay.Example.com:443/": "https://relay.example.com",
		"https://a.example:8443/Aep/":    "https://a.example:8443/Aep",
		"127.0.0.1:8787":                 "http://127.0.0.1:8787",
		"http://[::1]:80":                "http://[::1]",
		"http://a.example":               "",
		"http://localhost.example":       "",
		"https://u:p@a.example":          "",
	} {
		if got, err := LoginAddress(address); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v, want %q", address, got, err, want)
		}
	}
}

// R1300
func TestSimultaneousLoginsAreAllKeptUpToTheLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sluice", "logins.json")
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			if err := ChangeLogins(path, func(l Logins) (Logins, error) { return append(l, Login{URL: fmt.Sprint("https://r", i)}), nil }); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if ChangeLogins(path, func(Logins) (Logins, error) { return make(Logins, maxLogins+1), nil }) == nil {
		t.Error("too many logins are saved")
	}
	if logins, err := LoadLogins(path); len(logins) != 4 || err != nil {
		t.Errorf("got %v, %v", logins, err)
	}
}

func FuzzParseLogins(f *testing.F) {
	f.Add(`{"version":1,"logins":[{"url":"https://a","token":"t"},{"url":"http://[::1]:1"}]}`)
	f.Add(`{"version":1,"logins":[{"url":"http://a","token":"t"}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		saved, _ := logins.Parse([]byte(text))
		for _, login := range saved {
			if r, err := New(login.URL, ""); err != nil || r.Base.Scheme != "https" && !r.Local() || Logins(saved).Find(login.URL) < 0 {
				t.Errorf("%q is accepted", login.URL)
			}
		}
	})
}
