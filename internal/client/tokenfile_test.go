package client

import (
	"os"
	"path/filepath"
	"testing"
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
