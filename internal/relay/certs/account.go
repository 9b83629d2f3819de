package certs

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"sync"
	"time"

	"golang.org/x/crypto/acme"
)

// account is the relay's account at the authority, which all names share.
type account struct {
	// Immutable after construction.
	directory string
	dir       folder
	http      *http.Client

	// Guarded by mu, which is held during a registration so that there is one account.
	mu          sync.Mutex
	failure     error     // of the last registration
	failedUntil time.Time // callers that arrive before this time share that failure
}

// signIn returns a client for one attempt. It registers each time, which finds an
// existing account and replaces one that the authority has lost.
func (a *account) signIn(ctx context.Context) (*acme.Client, error) {
	arrived := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	if arrived.Before(a.failedUntil) {
		return nil, a.failure
	}
	key, err := a.key()
	if err != nil {
		return nil, fmt.Errorf("the account's key %q: %w", a.dir.path(accountFile), err)
	}
	client := &acme.Client{Key: key, DirectoryURL: a.directory, HTTPClient: a.http, UserAgent: "sluice", RetryBackoff: repeatBadNonce}
	_, err = client.Register(ctx, &acme.Account{}, acme.AcceptTOS)
	err = asRefusal(err)
	refused, _ := errors.AsType[refusal](err)
	if err == nil || errors.Is(err, acme.ErrAccountAlreadyExists) || refused.status == http.StatusConflict {
		return client, nil
	}
	a.failure = err
	a.failedUntil = time.Now()
	if !refused.until.IsZero() {
		a.failedUntil = refused.until
	}
	return nil, err
}

// key returns the stored key, or stores a new one.
func (a *account) key() (crypto.Signer, error) {
	text, err := a.dir.read(accountFile)
	if err == nil {
		return parseKey(text)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	text, err = encodeKey(key)
	if err != nil {
		return nil, err
	}
	return key, a.dir.write(accountFile, text)
}
