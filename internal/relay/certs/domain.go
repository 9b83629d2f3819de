package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	// The wait between attempts doubles from firstWait to longestWait. It is at
	// least refusedWait after a refusal, because authorities limit those.
	firstWait   = time.Second
	refusedWait = time.Minute
	longestWait = 30 * time.Minute
	// lostPause is the pause after an issuance whose certificate is not at hand.
	lostPause = time.Hour
	// renewalMargin is the most that is left of a certificate when it is renewed.
	renewalMargin = 30 * 24 * time.Hour
	// longestSleep makes up for a clock that is set, or a machine that was suspended.
	longestSleep = time.Hour
)

// domain is one name and its certificate.
type domain struct {
	// Immutable after construction.
	name      string
	dir       folder
	log       *slog.Logger
	authority *authority

	// Owned by run.
	state state

	// Atomic.
	current atomic.Pointer[tls.Certificate]
	proof   atomic.Pointer[tls.Certificate] // during a validation
}

// restore serves the stored certificate, unless it has expired.
func (d *domain) restore() {
	d.loadState()
	text, err := d.dir.read(d.name)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var cert *tls.Certificate
	if err == nil {
		cert, err = d.parse(text)
	}
	if err == nil && time.Now().After(cert.Leaf.NotAfter) && !d.state.justIssued() {
		err = checkDates(cert.Leaf)
	}
	if err != nil {
		d.log.Warn("the stored certificate is not usable", "name", d.name, "dir", string(d.dir), "error", err)
		return
	}
	d.serve(cert, "certificate loaded")
}

func (d *domain) parse(text []byte) (*tls.Certificate, error) {
	cert, err := parsePair(text, text)
	if err != nil {
		return nil, err
	}
	return cert, cert.Leaf.VerifyHostname(d.name)
}

// serve uses a certificate even if our clock disagrees with its dates: only the
// clients' clocks count, and another order would get the same dates.
func (d *domain) serve(cert *tls.Certificate, message string) {
	d.current.Store(cert)
	d.log.Info(message, describe(cert.Leaf)...)
	if err := checkDates(cert.Leaf); err != nil {
		d.log.Warn("this machine's clock seems to be wrong; serving the certificate anyway", "name", d.name, "error", err)
	}
}

// run obtains and renews the certificate until ctx ends.
func (d *domain) run(ctx context.Context) {
	d.logPause()
	var wait time.Duration
	for ctx.Err() == nil {
		if left := d.untilDue(); left > 0 {
			sleep(ctx, min(left, longestSleep))
			continue
		}
		text, err := d.obtain(ctx)
		if err == nil {
			err = d.take(text)
		}
		if err == nil || ctx.Err() != nil {
			wait = 0
			continue
		}
		err = asRefusal(err)
		wait = nextWait(wait, err)
		d.fail(err, wait)
		sleep(ctx, wait)
	}
}

// untilDue returns the time until the next order (CERTS-5).
func (d *domain) untilDue() time.Duration {
	cert, pause := d.current.Load(), d.state.Pause
	if cert == nil && d.state.Refusal == "" {
		pause = min(pause, lostPause)
	}
	left := time.Until(d.state.Since.Add(pause))
	if cert != nil {
		margin := min(lifetime(cert)/3, renewalMargin)
		left = max(left, time.Until(cert.Leaf.NotAfter.Add(-margin)))
	}
	return left
}

func lifetime(cert *tls.Certificate) time.Duration {
	return cert.Leaf.NotAfter.Sub(cert.Leaf.NotBefore)
}

// logPause says why a start places no order.
func (d *domain) logPause() {
	left := d.untilDue().Round(time.Second)
	switch {
	case left <= 0:
	case d.state.Refusal != "":
		d.logFailure(refusal{reason: d.state.Refusal}, left)
	case d.current.Load() == nil:
		d.logFailure(fmt.Errorf("one was issued a moment ago; to order anyway, remove %s from %s", d.name+stateSuffix, string(d.dir)), left)
	}
}

// take serves and stores a new key and chain, and begins the pause (R1526). A
// certificate that cannot be stored is served all the same.
func (d *domain) take(text []byte) error {
	d.state = state{Since: time.Now(), Pause: lostPause}
	defer d.saveState()
	cert, err := d.parse(text)
	if err != nil {
		return fmt.Errorf("the authority has issued an unusable certificate: %w", err)
	}
	d.state.Pause = max(lifetime(cert)/3, firstWait)
	if err := d.dir.write(d.name, text); err != nil {
		d.log.Error("cannot store the certificate, so a restart orders another one", "name", d.name, "error", err)
	}
	d.serve(cert, "certificate obtained")
	return nil
}

// fail logs a failed attempt, and begins the pause that the authority asks for (R1525).
func (d *domain) fail(err error, wait time.Duration) {
	r, _ := errors.AsType[refusal](err)
	if r.retryAfter > 0 {
		d.state.Since = time.Now()
		d.state.Pause = r.retryAfter
		d.state.Refusal = fmt.Sprintf("%.500s", r.reason)
		d.saveState()
	}
	d.logFailure(err, max(wait, d.untilDue().Round(time.Second)))
}

func (d *domain) logFailure(err error, retryIn time.Duration) {
	message := "cannot obtain a certificate"
	if d.current.Load() != nil {
		message = "cannot renew the certificate"
	}
	d.log.Warn(message, "name", d.name, "error", err, "retry_in", retryIn)
}

// challenge returns the certificate that proves control of the name.
func (d *domain) challenge() (*tls.Certificate, error) {
	if proof := d.proof.Load(); proof != nil {
		return proof, nil
	}
	return nil, errNoChallenge
}

func nextWait(previous time.Duration, cause error) time.Duration {
	least := firstWait
	if _, refused := errors.AsType[refusal](cause); refused {
		least = refusedWait
	}
	return min(max(2*previous, least), longestWait)
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
