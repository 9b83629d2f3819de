package certs

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	// DefaultDirectory is that of Let's Encrypt.
	DefaultDirectory = acme.LetsEncryptURL
	// ChallengeProto is the ALPN name of the authority's handshakes.
	ChallengeProto = acme.ALPNProto

	// stagger separates the names' first requests, because authorities also limit
	// requests per second.
	stagger = 250 * time.Millisecond
)

var (
	errNoCertificate = errors.New("the certificate authority has not issued a certificate yet")
	errNoChallenge   = errors.New("no ACME challenge is pending for this name")
	errPublicInTest  = errors.New("a test may use only an ACME directory on loopback")
)

// ACMEConfig says what to obtain, and from where.
type ACMEConfig struct {
	Names     []string       // at least one; ASCII, lower case, without a final dot
	Directory string         // the authority's URL
	Roots     *x509.CertPool // that may sign the certificate of that URL; nil for the system's
	// Dir gets a subdirectory for each authority, so that a certificate from a
	// staging service is never served in production.
	Dir string
	Log *slog.Logger
}

// ACME holds a certificate for each name. Immutable after construction.
type ACME struct {
	domains []*domain
}

// NewACME loads the certificates of an earlier run. It sends no request.
func NewACME(cfg ACMEConfig) (*ACME, error) {
	u, err := url.Parse(cfg.Directory)
	if err != nil {
		return nil, err
	}
	if testing.Testing() && !auth.Loopback([]byte(u.Hostname())) {
		return nil, errPublicInTest
	}
	sum := sha256.Sum256([]byte(cfg.Directory))
	dir := folder(filepath.Join(cfg.Dir, fmt.Sprintf("%s-%x", u.Hostname(), sum[:4])))
	shared := &account{directory: cfg.Directory, dir: dir, http: newHTTPClient(cfg.Roots)}
	a := &ACME{}
	for _, name := range cfg.Names {
		d := &domain{name: name, dir: dir, account: shared, log: cfg.Log}
		d.restore()
		a.domains = append(a.domains, d)
	}
	return a, nil
}

// GetCertificate implements tls.Config.GetCertificate. A client that names no
// server, or an unknown one, gets the first certificate that there is (R966).
func (a *ACME) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	i := slices.IndexFunc(a.domains, func(d *domain) bool { return strings.EqualFold(d.name, hello.ServerName) })
	if slices.Equal(hello.SupportedProtos, []string{ChallengeProto}) {
		if i >= 0 {
			if cert := a.domains[i].challenge.Load(); cert != nil {
				return cert, nil
			}
		}
		return nil, errNoChallenge
	}
	candidates := a.domains
	if i >= 0 {
		candidates = a.domains[i : i+1]
	}
	for _, d := range candidates {
		if cert := d.current.Load(); cert != nil {
			return cert, nil
		}
	}
	return nil, errNoCertificate
}

// Held returns the certificate in use for each name.
func (a *ACME) Held() (held []Held) {
	for _, d := range a.domains {
		h := Held{Name: d.name}
		if cert := d.current.Load(); cert != nil {
			h.Leaf = cert.Leaf
		}
		held = append(held, h)
	}
	return held
}

// Run obtains and renews the certificates until ctx ends (R965). Call it once the
// listener accepts connections. No name waits for another (R1528).
func (a *ACME) Run(ctx context.Context) {
	var names sync.WaitGroup
	for i, d := range a.domains {
		names.Go(func() { d.run(ctx, time.Duration(i)*stagger) })
	}
	names.Wait()
}
