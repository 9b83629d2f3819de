package client

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/textfile"
)

// maxCAFileBytes is twenty times the bundle of a Linux distribution.
const maxCAFileBytes = 4 << 20

// AuthorityAdvice says what to do about a certificate from an unknown authority.
const AuthorityAdvice = "to trust a private authority, pass its certificate with --ca-file or SLUICE_CA_FILE"

// LoadRoots returns the system's certificate authorities and those in a PEM
// file. For an empty path it returns nil, which package tls takes for the
// system's alone. The error names the file.
func LoadRoots(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, maxCAFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxCAFileBytes {
		return nil, fmt.Errorf("%s is larger than %d MiB (fixed limit)", path, maxCAFileBytes>>20)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool() // the system has none
	}
	if !roots.AppendCertsFromPEM(textfile.DecodePEM(text)) {
		return nil, fmt.Errorf("%s %s", path, whyNoCertificate(text))
	}
	return roots, nil
}

func whyNoCertificate(text []byte) string {
	block, _ := pem.Decode(textfile.DecodePEM(text))
	_, notDER := x509.ParseCertificate(text)
	switch {
	case notDER == nil:
		return `is in DER format: convert it to PEM with "openssl x509 -inform DER"`
	case bytes.Contains(text, []byte("\r-----END")):
		return "has lines that end in CR: use LF or CRLF"
	case block == nil:
		return `has no PEM block from "-----BEGIN CERTIFICATE-----" to "-----END CERTIFICATE-----"`
	case block.Type != "CERTIFICATE":
		return fmt.Sprintf("has a block of type %q, but no certificate", Clean(block.Type))
	}
	return "has a damaged certificate"
}

// Trust makes r verify certificates with roots; see LoadRoots. Call it right
// after New.
func (r *Relay) Trust(roots *x509.CertPool) {
	r.Roots = roots
	r.HTTP.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
}

// TLSRejected reports whether the peer has an invalid certificate or does not speak TLS.
// Another attempt would fail in the same way.
func TLSRejected(err error) bool {
	_, isInvalid := errors.AsType[*tls.CertificateVerificationError](err)
	_, isPlain := errors.AsType[tls.RecordHeaderError](err)
	return isInvalid || isPlain || errors.Is(err, http.ErrSchemeMismatch)
}

// withAuthorityAdvice adds AuthorityAdvice to an error that calls for it, once.
func withAuthorityAdvice(err error) error {
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown && !strings.Contains(err.Error(), AuthorityAdvice) {
		return fmt.Errorf("%w; %s", err, AuthorityAdvice)
	}
	return err
}
