package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// Covers R811.
func TestConnectWithMutualTLSAndAToken(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA()
	pair := ca.Issue(time.Now().Add(time.Hour), "127.0.0.1")
	pair.CertPEM = slices.Concat(pair.CertPEM, ca.PEM, pair.KeyPEM) // one file for every setting
	path, _ := pair.Write(t.TempDir())
	cfg := testConfig(natstest.Start(t, 1, "authorization {token: secret}",
		fmt.Sprintf("tls {cert_file: %q, key_file: %[1]q, ca_file: %[1]q, verify: true}", path)))
	cfg.Token, cfg.CAFile, cfg.CertFile, cfg.KeyFile = "secret", path, path, path
	r := openRig(t, cfg)
	r.add("one")
	r.follow(0).expect("one")

	cfg.CAFile = ""
	if _, err := Open(t.Context(), cfg); err == nil || errors.Is(err, ErrUnavailable) {
		t.Errorf("with an unknown authority, Open returned %v, want a permanent error", err)
	}
}
