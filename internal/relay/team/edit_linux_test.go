package team

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// wantRefusal invites and revokes a person. Both must be saved, and then fail for
// the reason, or succeed if that is "". The list of people must warn of it.
func wantRefusal(t *testing.T, m Machine, reason string) {
	t.Helper()
	before := len(grants(t, m.path(accessFile)))
	f := func(err error, added int) {
		t.Helper()
		if reason == "" {
			fixture.NoError(t, err)
		} else if !errors.Is(err, ErrNotInForce) || !strings.Contains(err.Error(), reason) {
			t.Errorf("got %v, want %q", err, reason)
		}
		if got := grants(t, m.path(accessFile)); len(got) != before+added {
			t.Errorf("the file has %q", got)
		}
	}
	_, err := invite(m, "alice", "blue")
	f(err, 2)
	_, err = revoke(m, "alice", "")
	f(err, 0)

	_, warnings, err := m.People("")
	fixture.NoError(t, err)
	if got := strings.Join(warnings, "\n"); (got == "") != (reason == "") || !strings.Contains(got, reason) {
		t.Errorf("people warns of %q, want %q", got, reason)
	}
}

// Covers R4935.
func TestEditsFailForTheTokensThatTheRelayRefuses(t *testing.T) {
	const (
		long  = "a-token-that-is-long-enough"
		proxy = "SLUICE_DOMAIN=\nTEAM_URL=https://proxy.sluice.test\n"
	)
	f := func(token, settings, plainTokens, reason string) {
		t.Helper()
		m := initialized(t)
		settings = "SLUICE_ACME_DIRECTORY=https://authority.sluice.test\n" + settings
		grant := fmt.Sprintf("[[grant]]\nname = 'ci'\nmay = ['publish']\ntoken = '%s'\n", token)
		for name, text := range map[string]string{accessFile: grant, ownFile: settings, tokenFile: plainTokens} {
			fixture.NoError(t, os.WriteFile(m.path(name), []byte(text), 0o640))
		}
		wantRefusal(t, m, reason)
	}
	f(long, "", "another-"+long, "")
	f("${CI_TOKEN}", proxy, long, "unexpanded")
	f(long, "", long, "is also in AEP_TOKEN")
	f(long, "AEP_TOKEN="+long, "another-"+long, "is also in AEP_TOKEN")

	f("short", "", long, "shorter than")
	f("short", proxy+"SLUICE_TLS_CERT=/c\nSLUICE_TLS_KEY=/k", long, "shorter than")
	f("short", proxy+"AEP_HOST=0.0.0.0", long, "shorter than")
	f("short", proxy, long, "")
	f("short", proxy+"AEP_HOST=unix:/run/sluice/relay.sock", long, "")

	// Neither a broken token file nor a broken setting keeps a running relay from reloading.
	f(long, "", "# none", "")
	f(long, "AEP_PORT=none", "another-"+long, "")
	f("short", "AEP_PORT=none", long, "shorter than")
}

// Covers R4935.
func TestEditsFailIfTheRelayCannotReadTheFile(t *testing.T) {
	m := initialized(t, "/etc/passwd", fmt.Sprintf("sluice:x:%d:%d:\n", os.Geteuid()+1, testGroup()))
	wantRefusal(t, m, "")
	fixture.NoError(t, os.Chmod(m.path(accessFile), 0o600))
	wantRefusal(t, m, "the user sluice may not read")
}

// Covers R4935 and R1524.
func TestEditsFailIfTheRelayCannotReadAKeyFile(t *testing.T) {
	der, err := x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	fixture.NoError(t, err)
	f := func(keys string, mode fs.FileMode, reason string) {
		t.Helper()
		m := initialized(t, "/etc/passwd", fmt.Sprintf("sluice:x:%d:%d:\n", os.Geteuid()+1, testGroup()))
		if mode != 0 {
			file := m.path(path.Join(configDir, keys))
			fixture.NoError(t, os.MkdirAll(path.Dir(file), 0o755))
			fixture.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), mode))
		}
		fixture.NoError(t, os.WriteFile(m.path(accessFile), fmt.Appendf(nil, "[[issuer]]\nkeys = %q\n", keys), 0o640))
		wantRefusal(t, m, reason)
	}
	f("key.pub", 0o644, "")
	f("https://keys.sluice.test/jwks", 0, "")
	f("key.pub", 0o600, "the user sluice may not read")
	f("../../root/key.pub", 0o644, "hides /root")
}
