package chat

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Covers R4610, R4611, R4612, R4614.
func TestThePackageKeepsATokenUntilTheUserSignsOut(t *testing.T) {
	// The script derives the same key from a seed of zeros.
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "key.pub")
	err = os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	runPackageCases(t, "package_tokens.mjs", fmt.Sprintf("[[issuer]]\nkeys = %q\nrevoked_ids = [\"revoked\"]\n", path))
}
