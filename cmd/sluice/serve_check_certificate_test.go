package main

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// Covers R963.
func TestCheckWarnsOfACertificateWithOnlyACommonName(t *testing.T) {
	f := func(want string, names ...string) {
		t.Helper()
		cert, key := testcert.NewCA().Issue(time.Now().Add(time.Hour), names...).Write(t.TempDir())
		wantStderr(t, want, []string{"SLUICE_SURFACES=aep", "SLUICE_TLS_CERT=" + cert, "SLUICE_TLS_KEY=" + key}, "serve", "--check")
	}
	f(`^sluice serve: warning: clients will refuse .*cert.pem": it has no subjectAltName.*\n$`)
	f(`^$`, "relay.test")
}
