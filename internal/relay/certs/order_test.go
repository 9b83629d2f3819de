package certs

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

const day = 24 * time.Hour

// issuer is an authority that validates nothing. It answers without a network, so
// that tests can run in simulated time.
type issuer struct {
	t     *testing.T
	dir   string
	log   relaytest.LogBuffer
	ahead time.Duration // of the relay's clock
	// refuse answers a request in the authority's place if it returns true.
	refuse func(w http.ResponseWriter, step, name string) bool

	mu     sync.Mutex
	orders []string // their names
	issued map[int][]byte
}

func withIssuer(t *testing.T, test func(*issuer)) {
	synctest.Test(t, func(t *testing.T) { test(&issuer{t: t, dir: t.TempDir(), issued: map[int][]byte{}}) })
}

func (s *issuer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := httptest.NewRecorder()
	w.Header().Set("Replay-Nonce", rand.Text())
	w.Header().Set("Date", time.Now().Add(s.ahead).UTC().Format(http.TimeFormat))
	s.answer(w, r)
	return w.Result(), nil
}

func (s *issuer) answer(w http.ResponseWriter, r *http.Request) {
	const url = "https://127.0.0.1"
	var signed struct{ Payload string }
	var asked struct {
		Identifiers []struct{ Value string }
		CSR         string
	}
	if r.Body != nil {
		_ = json.NewDecoder(r.Body).Decode(&signed)
		_ = json.Unmarshal(unbase64(signed.Payload), &asked)
	}
	var n int
	step, rest, _ := strings.Cut(r.URL.Path[1:], "/")
	_, _ = fmt.Sscan(rest, &n)
	if step == "new" {
		n = len(s.orders)
		s.orders = append(s.orders, asked.Identifiers[0].Value)
	}
	if (step == "new" || step == "cert") && s.refuse != nil && s.refuse(w, step, s.orders[n]) {
		return
	}
	switch step {
	case "dir":
		fmt.Fprintf(w, `{"newNonce":"%s/nonce","newAccount":"%[1]s/account","newOrder":"%[1]s/new"}`, url)
	case "account":
		w.Header().Set("Location", url+"/me")
		w.WriteHeader(http.StatusCreated)
		fmt.Fprint(w, `{"status":"valid"}`)
	case "new":
		w.Header().Set("Location", fmt.Sprint(url, "/order/", n))
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, `{"status":"ready","finalize":"%s/finalize/%d"}`, url, n)
	case "finalize":
		s.issued[n] = s.sign(unbase64(asked.CSR))
		fallthrough
	case "order":
		fmt.Fprintf(w, `{"status":"valid","certificate":"%s/cert/%d"}`, url, n)
	case "cert":
		_, _ = w.Write(s.issued[n])
	}
}

func unbase64(text string) []byte {
	b, _ := base64.RawURLEncoding.DecodeString(text)
	return b
}

// sign issues a certificate for 90 days.
func (s *issuer) sign(der []byte) []byte {
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		s.t.Error(err)
		return nil
	}
	from := time.Now().Add(s.ahead - time.Hour)
	cert := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: request.DNSNames, NotBefore: from, NotAfter: from.Add(90 * day)}
	key, _ := parseKey(newKey())
	der, err = x509.CreateCertificate(rand.Reader, cert, &x509.Certificate{}, request.PublicKey, key)
	if err != nil {
		s.t.Error(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// runFor starts a relay's certificates for a.test and b.test, and stops them after d.
func (s *issuer) runFor(d time.Duration) *ACME {
	a := newLocalACME(s.t, s.dir, &s.log)
	a.domains[0].authority.http.Transport = s
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	a.Run(ctx)
	return a
}

// want checks how many orders a.test has had, and whether it has a certificate.
func (s *issuer) want(a *ACME, orders int, served bool) {
	s.t.Helper()
	_, err := a.GetCertificate(&tls.ClientHelloInfo{ServerName: "a.test"})
	if n := strings.Count(fmt.Sprint(s.orders), "a.test"); n != orders || (err == nil) != served {
		s.t.Errorf("%d orders and %v, want %d and served=%t\n%s", n, err, orders, served, s.log.String())
	}
}

func TestR965R1525RateLimitIsLoggedAndHonoured(t *testing.T) {
	for _, asDate := range []bool{false, true} {
		withIssuer(t, func(s *issuer) {
			s.ahead = -30 * time.Minute
			s.refuse = func(w http.ResponseWriter, _, name string) bool {
				if name != "a.test" {
					return false
				}
				w.Header().Set("Retry-After", "172800")
				if asDate {
					w.Header().Set("Retry-After", time.Now().Add(s.ahead+2*day).UTC().Format(http.TimeFormat))
				}
				w.WriteHeader(http.StatusTooManyRequests)
				fmt.Fprint(w, `{"type":"urn:ietf:params:acme:error:rateLimited","detail":"too many"}`)
				return true
			}
			a := s.runFor(time.Second)
			s.want(a, 1, false)
			if a.Held()[1].Leaf == nil || !strings.Contains(s.log.String(), `says: too many" retry_in=48h0m0s`) {
				t.Errorf("the other name waits, or the log lacks the reason:\n%s", s.log.String())
			}
			s.refuse = nil
			s.want(s.runFor(2*day-time.Minute), 1, false)
			if n := strings.Count(s.log.String(), "too many"); n != 2 {
				t.Errorf("the reason is logged %d times in two runs", n)
			}
			s.want(s.runFor(2*time.Minute), 2, true)
		})
	}
}

func TestR1526AWrongClockCausesNoOrders(t *testing.T) {
	for _, ahead := range []time.Duration{2 * time.Hour, 400 * day, -70 * day, -400 * day} {
		withIssuer(t, func(s *issuer) {
			s.ahead = ahead
			for range 4 {
				s.want(s.runFor(7*day), 1, true)
			}
			if wrong := ahead != -70*day; wrong && !strings.Contains(s.log.String(), "clock seems to be wrong") {
				t.Errorf("%v: no warning in\n%s", ahead, s.log.String())
			}
		})
	}
}

func TestR965RenewsWithAThirdLeft(t *testing.T) {
	withIssuer(t, func(s *issuer) {
		s.want(s.runFor(59*day), 1, true)
		s.want(s.runFor(2*day), 2, true)
	})
}

func TestR1526AFailedDownloadOrdersNothing(t *testing.T) {
	withIssuer(t, func(s *issuer) {
		s.refuse = func(w http.ResponseWriter, step, _ string) bool {
			if step == "cert" {
				http.Error(w, "<html>", http.StatusBadGateway)
			}
			return step == "cert"
		}
		s.want(s.runFor(time.Hour), 1, false)
		if !strings.Contains(s.log.String(), "the authority answers 502 Bad Gateway") {
			t.Error(s.log.String())
		}
		s.refuse = nil
		s.want(s.runFor(time.Second), 1, true)
	})
}

func TestR1526R1527ALostCertificateIsReplacedAfterAnHour(t *testing.T) {
	withIssuer(t, func(s *issuer) {
		dir := s.runFor(time.Second).domains[0].dir
		damage := func(file, text string) {
			if err := dir.write(file, []byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		damage("a.test", "damaged")
		s.want(s.runFor(59*time.Minute), 1, false)
		s.want(s.runFor(2*time.Minute), 2, true)

		damage("a.test", "damaged")
		damage("a.test+state", "{")
		s.want(s.runFor(time.Second), 3, true)

		damage("a.test", "damaged")
		damage("a.test+state", `{"version":1,"since":"2100-01-01T00:00:00Z","pause_ns":60000000000,"refusal":"no"}`)
		s.want(s.runFor(59*time.Second), 3, false)
		s.want(s.runFor(61*time.Second), 4, true)
	})
}
