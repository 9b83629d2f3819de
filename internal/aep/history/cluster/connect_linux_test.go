package cluster

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/natstest"
)

// selfSigned writes a certificate for loopback and its key to one file.
func selfSigned(t *testing.T) string {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	path := filepath.Join(t.TempDir(), "cert.pem")
	if err := errors.Join(certErr, keyErr, os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

// Covers R811.
func TestConnectWithMutualTLSAndAToken(t *testing.T) {
	t.Parallel()
	path := selfSigned(t)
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
