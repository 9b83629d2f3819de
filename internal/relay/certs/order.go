package certs

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http"
	"slices"
	"time"

	"golang.org/x/crypto/acme"
)

// orderTimeout bounds one attempt, with its validation.
const orderTimeout = 5 * time.Minute

// obtain finishes the name's unfinished order or places a new one, and returns the key
// and the chain as PEM.
func (d *domain) obtain(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	c, err := d.authority.signIn(ctx)
	if err != nil {
		return nil, err
	}
	order, err := d.unfinishedOrder(ctx, c)
	if err == nil && order == nil {
		order, err = d.placeOrder(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	chain, err := d.fetchChain(ctx, c, order)
	if err != nil {
		return nil, err
	}
	text := []byte(d.state.Key)
	for _, der := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return text, nil
}

// unfinishedOrder returns the order that may have been issued already, or nil.
func (d *domain) unfinishedOrder(ctx context.Context, c *acme.Client) (*acme.Order, error) {
	if d.state.Order == "" {
		return nil, nil
	}
	order, err := c.WaitOrder(ctx, d.state.Order)
	_, invalid := errors.AsType[*acme.OrderError](err)
	problem, refused := errors.AsType[*acme.Error](err)
	unknown := refused && problem.StatusCode < 500 && problem.StatusCode != http.StatusTooManyRequests
	if invalid || unknown {
		return nil, nil
	}
	return order, err
}

// placeOrder returns an order that is ready, and notes it with a new key (R1526).
func (d *domain) placeOrder(ctx context.Context, c *acme.Client) (*acme.Order, error) {
	order, err := c.AuthorizeOrder(ctx, acme.DomainIDs(d.name))
	if err != nil {
		return nil, err
	}
	url := order.URI
	for _, authorization := range order.AuthzURLs {
		if err := d.proveControl(ctx, c, authorization); err != nil {
			return nil, err
		}
	}
	if order.Status != acme.StatusReady {
		if order, err = c.WaitOrder(ctx, url); err != nil {
			return nil, err
		}
	}
	d.state.Order = url
	d.state.Key = string(newKey())
	d.saveState()
	return order, nil
}

// proveControl answers an authorization's TLS-ALPN-01 challenge.
func (d *domain) proveControl(ctx context.Context, c *acme.Client, url string) error {
	authorization, err := c.GetAuthorization(ctx, url)
	if err != nil || authorization.Status == acme.StatusValid {
		return err
	}
	i := slices.IndexFunc(authorization.Challenges, func(c *acme.Challenge) bool { return c.Type == "tls-alpn-01" })
	if i < 0 {
		return refusal{reason: "it offers no tls-alpn-01 challenge"}
	}
	challenge := authorization.Challenges[i]
	proof, err := c.TLSALPN01ChallengeCert(challenge.Token, d.name)
	if err != nil {
		return err
	}
	d.proof.Store(&proof)
	defer d.proof.Store(nil)
	if _, err := c.Accept(ctx, challenge); err != nil {
		return err
	}
	_, err = c.WaitAuthorization(ctx, url)
	return err
}

// fetchChain has a ready order issued, and downloads the certificate.
func (d *domain) fetchChain(ctx context.Context, c *acme.Client, order *acme.Order) ([][]byte, error) {
	if order.Status == acme.StatusValid {
		return c.FetchCert(ctx, order.CertURL, true)
	}
	key, err := parseKey([]byte(d.state.Key))
	if err != nil {
		return nil, err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{d.name}}, key)
	if err != nil {
		return nil, err
	}
	chain, _, err := c.CreateOrderCert(ctx, order.FinalizeURL, request, true)
	return chain, err
}
