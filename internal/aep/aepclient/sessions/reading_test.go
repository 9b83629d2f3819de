package sessions

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// Covers R1741.
func TestFetchGivesTheCauseOfItsFailure(t *testing.T) {
	// The deadline falls within an attempt, unless that takes all of it.
	const timeout = 5 * time.Second
	f := func(failure error, attempt time.Duration, want string, wantTime time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute) // for the dials, which outlast their requests
			relay, _ := client.New("https://127.0.0.1", "")
			relay.HTTP.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) {
				time.Sleep(attempt)
				return nil, failure
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			began := time.Now()
			err := new(Reading).Fetch(ctx, relay, "s")
			if took := time.Since(began); err == nil || !strings.Contains(err.Error(), want) || took != wantTime {
				t.Errorf("got %v after %v, want %q after %v", err, took, want, wantTime)
			}
		})
	}
	f(&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}, time.Second, "--ca-file", time.Second)
	f(errors.New("no route"), time.Second, "no route", timeout)
	f(errors.New("no route"), 2*timeout, "deadline exceeded", timeout)
}
