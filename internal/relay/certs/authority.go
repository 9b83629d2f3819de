package certs

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"sync"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/sluice-relay/sluice/internal/client"
)

const (
	requestTimeout   = 30 * time.Second
	maxResponseBytes = 1 << 20 // a chain has a few kilobytes
	maxNonceRetries  = 10
	// longestRetryAfter covers limits that count a week's certificates.
	longestRetryAfter = 8 * 24 * time.Hour
	accountFile       = "acme_account+key"
)

// authority is the certificate authority, and the account that all names share.
type authority struct {
	// Immutable after construction.
	directory string
	http      *http.Client
	dir       folder

	mu sync.Mutex // held while the account is made or looked up
}

func newAuthority(directory string, roots *x509.CertPool, dir folder) *authority {
	// It keeps no connections, because orders come months apart.
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &authority{directory: directory, dir: dir, http: &http.Client{Transport: bounded{transport}, Timeout: requestTimeout}}
}

// bounded limits the size of responses.
type bounded struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (b bounded) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := b.next.RoundTrip(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	}
	return response, err
}

// signIn returns a client for the account, which it creates if necessary.
func (a *authority) signIn(ctx context.Context) (*acme.Client, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key, err := a.accountKeyLocked()
	if err != nil {
		return nil, fmt.Errorf("%s in %s: %w", accountFile, string(a.dir), err)
	}
	c := &acme.Client{Key: key, DirectoryURL: a.directory, UserAgent: "sluice", HTTPClient: a.http, RetryBackoff: retryStaleNonce}
	_, err = c.Register(ctx, &acme.Account{}, acme.AcceptTOS)
	if errors.Is(err, acme.ErrAccountAlreadyExists) {
		err = nil
	}
	return c, err
}

func (a *authority) accountKeyLocked() (*ecdsa.PrivateKey, error) {
	text, err := a.dir.read(accountFile)
	if errors.Is(err, fs.ErrNotExist) {
		text = newKey()
		err = a.dir.write(accountFile, text)
	}
	if err != nil {
		return nil, err
	}
	return parseKey(text)
}

// retryStaleNonce lets the library repeat a request only for a stale nonce, which is
// routine, and the one 400 that it asks about. Other refusals must reach the log.
func retryStaleNonce(attempt int, _ *http.Request, response *http.Response) time.Duration {
	if response.StatusCode == http.StatusBadRequest && attempt <= maxNonceRetries {
		return time.Millisecond
	}
	return 0
}

// newKey returns an ECDSA key as PEM. Its handshakes cost a third of RSA's.
func newKey() []byte {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // neither fails for this curve
	der, _ := x509.MarshalECPrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})
}

func parseKey(text []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errCutShort
	}
	return x509.ParseECPrivateKey(block.Bytes)
}

// refusal is the authority's answer to a request or a validation.
type refusal struct {
	reason     string
	retryAfter time.Duration // 0 if it names none
}

func (r refusal) Error() string { return fmt.Sprintf("the authority says: %.500s", r.reason) }

// asRefusal returns the refusal within an error of package acme (RFC 8555, sections
// 6.6, 6.7 and 8), or else err.
func asRefusal(err error) error {
	if failed, ok := errors.AsType[*acme.AuthorizationError](err); ok {
		if len(failed.Errors) == 0 {
			return refusal{reason: "the validation has failed"}
		}
		err = failed.Errors[0]
	}
	if failed, ok := errors.AsType[*acme.OrderError](err); ok {
		if failed.Problem == nil {
			return refusal{reason: "the order is " + failed.Status}
		}
		err = failed.Problem
	}
	problem, ok := errors.AsType[*acme.Error](err)
	if !ok {
		return err
	}
	now, dateErr := http.ParseTime(problem.Header.Get("Date")) // our clock may be wrong
	if dateErr != nil {
		now = time.Now()
	}
	wait := client.RetryAfterUpTo(problem.Header.Get("Retry-After"), now, longestRetryAfter)
	status := fmt.Sprint(problem.StatusCode, " ", http.StatusText(problem.StatusCode))
	switch {
	case problem.ProblemType != "" && problem.Detail != "":
		return refusal{problem.Detail, wait}
	case wait > 0 || problem.StatusCode == http.StatusTooManyRequests:
		return refusal{status, wait}
	}
	return errors.New("the authority answers " + status) // perhaps a proxy's error page
}
