package client

import (
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// R980, R981
func TestLoadRoots(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	der := server.Certificate().Raw
	block := func(kind string, b []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b}))
	}
	path := filepath.Join(t.TempDir(), "ca.pem")
	load := func(text string) (*x509.CertPool, error) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return LoadRoots(path)
	}
	for text, want := range map[string]string{
		"": "no PEM block",
		"-----BEGIN X-----\rAAAA\r-----END X-----\r": "end in CR",
		string(der):                           "DER format",
		block("PRIVATE KEY", der):             `"PRIVATE KEY", but no certificate`,
		block("CERTIFICATE", der[:100]):       "damaged",
		strings.Repeat("x", maxCAFileBytes+1): "larger than 4 MiB",
	} {
		if _, err := load(text); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path) {
			t.Errorf("%.40q: %v, want the file's name and %q", text, err, want)
		}
	}

	want, err := x509.SystemCertPool()
	if err != nil {
		t.Fatal(err)
	}
	want.AddCert(server.Certificate())
	if got, err := load("a comment\n" + block("PRIVATE KEY", der) + block("CERTIFICATE", der)); err != nil || !got.Equal(want) {
		t.Errorf("%v, or not the system's authorities and the file's", err)
	}
	if got, err := load("\uFEFF" + block("CERTIFICATE", der)); err != nil || !got.Equal(want) {
		t.Errorf("with a byte order mark: %v", err)
	}
	wide := "\xff\xfe" + strings.Join(strings.Split(block("CERTIFICATE", der), ""), "\x00") + "\x00"
	if got, err := load(wide); err != nil || !got.Equal(want) {
		t.Errorf("in UTF-16: %v", err)
	}
	if got, err := load(block("PRIVATE KEY", der) + wide); err != nil || !got.Equal(want) {
		t.Errorf("in UTF-16 after UTF-8: %v", err)
	}
}
