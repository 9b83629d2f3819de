package certs

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const day = 24 * time.Hour

// authority is an ACME server on loopback that validates nothing. Unlike Pebble, it
// can refuse any request and have another clock.
type authority struct {
	*httptest.Server
	t   *testing.T
	dir string // of the relay
	log relaytest.LogBuffer

	// Guarded by mu.
	mu       sync.Mutex
	ahead    time.Duration               // of the relay's clock
	forName  string                      // replaces the name in certificates
	instead  map[string]http.HandlerFunc // by step, or by "order NAME"
	requests map[string]int              // by step
	chains   map[int][]byte              // by order
	keys     map[string]bool             // of the accounts
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t: t, dir: t.TempDir(), instead: map[string]http.HandlerFunc{}, requests: map[string]int{}, chains: map[int][]byte{}, keys: map[string]bool{}}
	a.Server = httptest.NewTLSServer(a)
	t.Cleanup(a.Close)
	return a
}

// start returns what a relay has after a start or restart.
func (a *authority) start(names ...string) *ACME {
	a.t.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(a.Certificate())
	relay, err := NewACME(ACMEConfig{Names: names, Directory: a.URL + "/directory/0", Roots: roots, Dir: a.dir, Log: logTo(&a.log)})
	if err != nil {
		a.t.Fatal(err)
	}
	return relay
}

func (a *authority) domain() *domain { return a.start("a.test").domains[0] }

// answer replaces a step, or restores it if h is nil.
func (a *authority) answer(step string, h http.HandlerFunc) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.instead[step] = h
}

func (a *authority) count(step string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.requests[step]
}

// refuse answers with a problem. The headers are names and values in turn.
func refuse(status int, kind string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"type":"urn:ietf:params:acme:error:%s","detail":"not today"}`, kind)
	}
}

// ServeHTTP serves /STEP/ORDER.
func (a *authority) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var (
		signed  struct{ Protected, Payload string }
		header  struct{ JWK json.RawMessage }
		payload struct {
			Identifiers []struct{ Value string }
			CSR         string
		}
	)
	body, _ := io.ReadAll(r.Body)
	_ = json.Unmarshal(body, &signed) // each of these may be empty
	_ = json.Unmarshal(decode(signed.Protected), &header)
	_ = json.Unmarshal(decode(signed.Payload), &payload)
	step := path.Base(path.Dir(r.URL.Path))
	order, _ := strconv.Atoi(path.Base(r.URL.Path))
	if step != "directory" {
		w.Header().Set("Replay-Nonce", rand.Text())
	}

	a.mu.Lock()
	a.requests[step]++
	instead := a.instead[step]
	if step == "order" && instead == nil {
		instead = a.instead["order "+payload.Identifiers[0].Value]
	}
	if instead != nil {
		a.mu.Unlock()
		instead(w, r)
		return
	}
	defer a.mu.Unlock()
	switch step {
	case "directory":
		fmt.Fprintf(w, `{"newNonce":"%[1]s/nonce/0","newAccount":"%[1]s/account/0","newOrder":"%[1]s/order/0"}`, a.URL)
	case "account":
		a.keys[string(header.JWK)] = true
		w.Header().Set("Location", a.URL+"/me/0")
		fmt.Fprint(w, "{}")
	case "order":
		order = a.requests[step]
		w.Header().Set("Location", fmt.Sprint(a.URL, "/status/", order))
		w.WriteHeader(http.StatusCreated)
		a.writeOrder(w, order)
	case "finalize":
		a.chains[order] = a.issue(decode(payload.CSR))
		a.writeOrder(w, order)
	case "status":
		a.writeOrder(w, order)
	case "chain":
		_, _ = w.Write(a.chains[order])
	}
}

func decode(text string) []byte {
	data, _ := base64.RawURLEncoding.DecodeString(text)
	return data
}

func (a *authority) writeOrder(w io.Writer, order int) {
	status := "ready"
	if a.chains[order] != nil {
		status = "valid"
	}
	fmt.Fprintf(w, `{"status":%q,"finalize":"%[2]s/finalize/%[3]d","certificate":"%[2]s/chain/%[3]d"}`, status, a.URL, order)
}

// issue returns a certificate for 90 days.
func (a *authority) issue(der []byte) []byte {
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		a.t.Error(err)
		return nil
	}
	now := time.Now().Add(a.ahead)
	leaf := &x509.Certificate{DNSNames: request.DNSNames, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(90 * day)}
	if a.forName != "" {
		leaf.DNSNames = []string{a.forName}
	}
	der, err = x509.CreateCertificate(rand.Reader, leaf, a.Certificate(), request.PublicKey, a.TLS.Certificates[0].PrivateKey)
	if err != nil {
		a.t.Error(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
