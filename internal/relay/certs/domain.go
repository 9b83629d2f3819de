package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"
)

// challengeSuffix ends the cache keys of autocert's challenge certificates. It also
// holds them in memory, so they stay off the disk (CERTS-1).
const challengeSuffix = "+token"

// domain is one name and its certificate. It implements autocert.Cache, which is
// how it learns of a renewal.
type domain struct {
	// Immutable after construction.
	name string
	dir  autocert.DirCache
	log  *slog.Logger

	// Atomic.
	current  atomic.Pointer[tls.Certificate]
	manager  atomic.Pointer[autocert.Manager]
	problem  atomic.Pointer[error] // the last one since the attempt began, or since the last certificate
	renewing atomic.Bool           // obtain has succeeded
}

// restore serves the stored certificate, if there is one that is still valid.
func (d *domain) restore() {
	text, err := d.Get(context.Background(), d.name)
	if errors.Is(err, autocert.ErrCacheMiss) {
		return
	}
	var cert *tls.Certificate
	if err == nil {
		cert, err = parsePair(text, text)
	}
	if err == nil {
		err = checkDates(cert.Leaf)
	}
	if err != nil {
		d.log.Warn("the stored certificate is not usable", "name", d.name, "dir", string(d.dir), "error", err)
		return
	}
	d.current.Store(cert)
	d.log.Info("certificate loaded", describe(cert.Leaf)...)
}

// obtain orders a certificate unless one is stored, and starts its renewals. Each
// attempt has a new manager, because one that has failed refuses for a minute.
func (d *domain) obtain(ctx context.Context, directory string, transport http.RoundTripper) error {
	m := &autocert.Manager{
		Prompt: autocert.AcceptTOS, Cache: d, HostPolicy: autocert.HostWhitelist(d.name),
		Client: &acme.Client{
			DirectoryURL: directory, UserAgent: "sluice",
			HTTPClient: &http.Client{Transport: &authority{ctx, transport, d.report}},
		},
	}
	d.manager.Store(m)
	d.problem.Store(nil)
	// The cipher suite selects an ECDSA key, whose handshakes cost a third of RSA's.
	cert, err := m.GetCertificate(&tls.ClientHelloInfo{ServerName: d.name, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}})
	if err != nil {
		if problem := d.problem.Load(); problem != nil {
			return *problem
		}
		return err
	}
	d.current.CompareAndSwap(nil, cert)
	d.renewing.Store(true)
	return nil
}

// report notes why a request to the authority failed. During renewals, which
// return no error to anyone, it logs each new cause.
func (d *domain) report(err error) {
	last := d.problem.Swap(&err)
	if d.renewing.Load() && (last == nil || (*last).Error() != err.Error()) {
		d.log.Warn("cannot renew the certificate", "name", d.name, "error", err)
	}
}

// challenge returns the certificate that proves control of the name.
func (d *domain) challenge(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if m := d.manager.Load(); m != nil {
		return m.GetCertificate(hello)
	}
	return nil, errNoChallenge
}

// Get implements autocert.Cache. A damaged certificate counts as missing, so that
// it is replaced.
func (d *domain) Get(ctx context.Context, key string) ([]byte, error) {
	if strings.HasSuffix(key, challengeSuffix) {
		return nil, autocert.ErrCacheMiss
	}
	text, err := d.dir.Get(ctx, key)
	if err == nil && key == d.name {
		if _, err := parsePair(text, text); err != nil {
			return nil, autocert.ErrCacheMiss
		}
	}
	return text, err
}

// Put implements autocert.Cache. A certificate that cannot be stored is served all
// the same: after an error, autocert would order another one every hour.
func (d *domain) Put(ctx context.Context, key string, text []byte) error {
	switch {
	case strings.HasSuffix(key, challengeSuffix):
		return nil
	case key != d.name:
		return d.dir.Put(ctx, key, text)
	}
	cert, err := parsePair(text, text)
	if err != nil {
		return err
	}
	if err := d.dir.Put(ctx, key, text); err != nil {
		d.log.Error("cannot store the certificate, so a restart orders another one", "name", d.name, "error", err)
	}
	d.current.Store(cert)
	d.problem.Store(nil)
	d.log.Info("certificate obtained", describe(cert.Leaf)...)
	return nil
}

// Delete implements autocert.Cache, which deletes only challenges.
func (*domain) Delete(context.Context, string) error { return nil }
