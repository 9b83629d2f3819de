package client

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
)

func TestTokenFileIsReadForEachRequest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	r := (&Relay{Token: "first"}).WithTokenFile(path)
	for _, step := range [][2]string{{"", "first"}, {"second\nother\n", "second"}, {"", "second"}, {"a b", "second"}, {"seco", "second"}, {"third", "third"}} {
		if err := os.WriteFile(path, []byte(step[0]), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := r.Header().Get("Authorization"); got != "Bearer "+step[1] {
			t.Errorf("file %q: got %q, want %s", step[0], got, step[1])
		}
	}
}

// R1537
func TestRewrittenFileSendsNoInvitationElsewhere(t *testing.T) {
	const own = "https://relay.invalid"
	invite := func(url, token string) string {
		return auth.Invitation{URL: url, Token: token, AdapterToken: token + "-adapter"}.Encode()
	}
	f := func(first, then, want, wantPublished string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "token")
		r, err := New(own, first)
		if err != nil {
			t.Fatal(err)
		}
		r = r.WithTokenFile(path)
		if err := os.WriteFile(path, []byte(then), 0o600); err != nil {
			t.Fatal(err)
		}
		got, published := r.Header().Get("Authorization"), r.ForPublishing().Header().Get("Authorization")
		if got != "Bearer "+want || published != "Bearer "+wantPublished {
			t.Errorf("got %q and %q, want %s and %s", got, published, want, wantPublished)
		}
	}
	f(invite(own, "a"), invite(own, "b"), "b", "b-adapter")
	f(invite(own, "a"), invite(own+":8443", "b"), "a", "a-adapter")
	f(invite(own, "a"), invite(own, "b")[:40], "a", "a-adapter")
	f(invite(own, "a"), "plain", "a", "a-adapter")
	f("plain", invite(own, "b"), "plain", "plain")
}
