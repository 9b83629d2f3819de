package certs

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net/http"
	"slices"
	"time"

	"golang.org/x/crypto/acme"
)

const (
	// attemptTimeout bounds the polling of an authority that never decides.
	attemptTimeout = 5 * time.Minute
	// maxCommonNameBytes is ub-common-name of RFC 5280.
	maxCommonNameBytes = 64
)

var errNoALPN = refusal{reason: "the authority does not offer the challenge tls-alpn-01", final: true}

// fetch returns the chain of the pending order, or else of a new one. Without a chain
// or an error, the pending order has come to nothing.
func (d *domain) fetch(ctx context.Context) (chain [][]byte, _ error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	client, err := d.account.signIn(ctx)
	if err != nil {
		return nil, err
	}
	if d.state.Order.URL != "" {
		return collect(ctx, client, d.state.Order)
	}
	return d.order(ctx, client)
}

// order places an order and follows it to its end (RFC 8555, section 7.4).
func (d *domain) order(ctx context.Context, client *acme.Client) (chain [][]byte, _ error) {
	order, err := client.AuthorizeOrder(ctx, acme.DomainIDs(d.name))
	if err != nil {
		return nil, err
	}
	if order.Status != acme.StatusReady {
		for _, url := range order.AuthzURLs {
			if err := d.prove(ctx, client, url); err != nil {
				return nil, err
			}
		}
		ready, err := client.WaitOrder(ctx, order.URI)
		if err != nil {
			return nil, err
		}
		order.FinalizeURL = ready.FinalizeURL
	}
	request, keyPEM, err := d.newRequest()
	if err != nil {
		return nil, err
	}
	// From here on a certificate may exist, even if the relay never hears of it.
	d.state.Order = pendingOrder{URL: order.URI, KeyPEM: string(keyPEM), At: time.Now()}
	d.saveState()
	chain, _, err = client.CreateCertFromOrder(ctx, order, request, true)
	return chain, err
}

// prove shows the authority that the relay controls the name (RFC 8737).
func (d *domain) prove(ctx context.Context, client *acme.Client, url string) error {
	authorization, err := client.GetAuthorization(ctx, url)
	if err != nil || authorization.Status == acme.StatusValid {
		return err
	}
	if authorization.Status == acme.StatusPending {
		i := slices.IndexFunc(authorization.Challenges, func(c *acme.Challenge) bool { return c.Type == "tls-alpn-01" })
		if i < 0 {
			return errNoALPN
		}
		cert, err := client.TLSALPN01ChallengeCert(authorization.Challenges[i].Token, d.name)
		if err != nil {
			return err
		}
		d.challenge.Store(&cert)
		defer d.challenge.Store(nil)
		if _, err := client.Accept(ctx, authorization.Challenges[i]); err != nil {
			return err
		}
	}
	_, err = client.WaitAuthorization(ctx, url)
	return err
}

// newRequest returns a certificate request and its key. A renewal keeps the key,
// which clients may have pinned.
func (d *domain) newRequest() (request, keyPEM []byte, _ error) {
	key, err := newKey()
	if err != nil {
		return nil, nil, err
	}
	if cert := d.current.Load(); cert != nil {
		if old, ok := cert.PrivateKey.(*ecdsa.PrivateKey); ok {
			key = old
		}
	}
	template := &x509.CertificateRequest{DNSNames: []string{d.name}}
	if len(d.name) <= maxCommonNameBytes {
		template.Subject = pkix.Name{CommonName: d.name}
	}
	request, err = x509.CreateCertificateRequest(rand.Reader, template, key)
	if err != nil {
		return nil, nil, err
	}
	keyPEM, err = encodeKey(key)
	return request, keyPEM, err
}

// collect returns the chain of an interrupted order, or nil if it will have none.
func collect(ctx context.Context, client *acme.Client, pending pendingOrder) (chain [][]byte, _ error) {
	if time.Since(pending.At).Abs() > issuedWait {
		return nil, nil
	}
	order, err := client.GetOrder(ctx, pending.URL)
	if problem, ok := errors.AsType[*acme.Error](err); ok && problem.StatusCode/100 == 4 && problem.StatusCode != http.StatusTooManyRequests {
		return nil, nil // the authority has forgotten it
	}
	if err == nil && order.Status == acme.StatusProcessing {
		order, err = client.WaitOrder(ctx, pending.URL)
	}
	if err != nil || order.Status != acme.StatusValid {
		return nil, err
	}
	return client.FetchCert(ctx, order.CertURL, true)
}
