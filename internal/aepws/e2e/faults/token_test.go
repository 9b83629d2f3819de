package faults

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// B7, B44: the binding follows reloads of the relay's token file, and all its
// tokens are one credential.
func TestTokenRotation(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens")
	write := func(tokens string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(tokens), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	bearer := func(token string) relaytest.WSOptions {
		return relaytest.WSOptions{Headers: []string{"Authorization: Bearer " + token}}
	}
	write("old\nkept\n")
	p := start(t, t.TempDir(), "AEP_TOKEN_FILE="+file)
	if a, err := connect(p.Addr, "outsider", relaytest.WSOptions{}); err == nil {
		a.close()
		t.Fatal("B7: a session was opened without a token")
	}
	old, kept := joinWith(t, p.Addr, "a", bearer("old")), joinWith(t, p.Addr, "b", bearer("kept"))
	write("kept\nnew\n")
	if err := syscall.Kill(p.PID(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	old.want(t, "B7", "session.error unauthorized ")
	old.want(t, "B7", "close 1008")
	kept.mustPublish(t, plain("e"))
	joinWith(t, p.Addr, "b", bearer("new"))
	kept.want(t, "B44", "session.closed")
	testrelay.CheckLog(t, p)
}
