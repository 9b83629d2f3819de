package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/watch"
)

const refusedWarning = "clients will refuse the certificate"

var errNoNames = errors.New("it has no subjectAltName for a host, and browsers and sluice's commands ignore the common name; " +
	"make a new one as docs/reference/tls.md shows")

// Held describes the certificate in use for a name. Leaf is nil while there is none.
type Held struct {
	Name string
	Leaf *x509.Certificate
}

// Files is a certificate from a file, with its key from the same or another one.
type Files struct {
	log     *slog.Logger
	paths   []string
	current atomic.Pointer[tls.Certificate]
}

// WatchFiles loads a certificate and its key, and has w reload them (R963).
func WatchFiles(w *watch.Watcher, certFile, keyFile string) (*Files, error) {
	f := &Files{log: w.Log, paths: []string{certFile, keyFile}}
	if err := w.Add(watch.Files{Kind: "certificate", Paths: f.paths, Load: f.load}); err != nil {
		return nil, err
	}
	return f, nil
}

// CheckFiles returns the error that WatchFiles would.
func CheckFiles(certFile, keyFile string) error {
	_, err := WatchFiles(&watch.Watcher{Log: slog.New(slog.DiscardHandler)}, certFile, keyFile)
	return err
}

// FileDoubts returns a warning if the certificate, which has passed [CheckFiles],
// is valid for no host.
func FileDoubts(certFile, keyFile string) []string {
	f, err := WatchFiles(&watch.Watcher{Log: slog.New(slog.DiscardHandler)}, certFile, keyFile)
	if err != nil {
		return nil
	}
	if err := checkNames(f.current.Load().Leaf); err != nil {
		return []string{fmt.Sprintf("%s %q: %v", refusedWarning, certFile, err)}
	}
	return nil
}

// CheckPair returns the chain in certPEM, or why a relay that serves it with keyPEM
// would be refused today by a client that dials one of the hosts.
func CheckPair(certPEM, keyPEM []byte, hosts []string) (chain []*x509.Certificate, _ error) {
	cert, err := parsePair(certPEM, keyPEM)
	if err != nil {
		return nil, err
	}
	for _, host := range hosts {
		if err := cert.Leaf.VerifyHostname(host); err != nil {
			return nil, err
		}
	}
	if err := checkDates(cert.Leaf); err != nil {
		return nil, err
	}
	return x509.ParseCertificates(slices.Concat(cert.Certificate...))
}

// GetCertificate implements tls.Config.GetCertificate, for any server name.
func (f *Files) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return f.current.Load(), nil
}

// Held returns the certificate in use.
func (f *Files) Held() []Held {
	leaf := f.current.Load().Leaf
	return []Held{{firstName(leaf), leaf}}
}

// load implements watch.Files.Load. A certificate outside its dates is better than
// none, since the plain listener still works and the clock may be wrong.
func (f *Files) load(texts [][]byte, cause watch.Cause) (attrs []any, err error) {
	cert, err := parsePair(texts[0], texts[1])
	if err != nil {
		return nil, fmt.Errorf("%q with the key %q: %w", f.paths[0], f.paths[1], err)
	}
	attrs = describe(cert.Leaf)
	if err := checkDates(cert.Leaf); err != nil {
		if old := f.current.Load(); old != nil && checkDates(old.Leaf) == nil {
			return nil, fmt.Errorf("%q: %w", f.paths[0], err)
		}
		f.log.Warn(refusedWarning, "file", f.paths[0], "error", err)
	}
	if err := checkNames(cert.Leaf); err != nil { // curl, Node and Python may accept it
		f.log.Warn(refusedWarning, "file", f.paths[0], "error", err)
	}
	f.current.Store(cert)
	if cause == watch.Start {
		f.log.Info("certificate loaded", attrs...)
	}
	return attrs, nil
}

func checkNames(leaf *x509.Certificate) error {
	if len(leaf.DNSNames) == 0 && len(leaf.IPAddresses) == 0 {
		return errNoNames
	}
	return nil
}

func checkDates(leaf *x509.Certificate) error {
	switch now := time.Now(); {
	case now.After(leaf.NotAfter):
		return errors.New("the certificate expired at " + timeText(leaf.NotAfter))
	case now.Before(leaf.NotBefore):
		return errors.New("the certificate is not valid before " + timeText(leaf.NotBefore))
	}
	return nil
}

// describe returns a certificate's attributes for the log.
func describe(leaf *x509.Certificate) []any {
	return []any{"name", firstName(leaf), "expires", timeText(leaf.NotAfter)}
}

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func firstName(leaf *x509.Certificate) string {
	switch {
	case len(leaf.DNSNames) > 0:
		return leaf.DNSNames[0]
	case len(leaf.IPAddresses) > 0:
		return leaf.IPAddresses[0].String()
	}
	return leaf.Subject.CommonName
}
