package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	requestTimeout   = 30 * time.Second
	maxResponseBytes = 1 << 20 // a chain has a few kilobytes
)

// refusal is the authority's reason for refusing a request or a validation.
type refusal string

func (r refusal) Error() string { return fmt.Sprintf("the authority says: %.500s", string(r)) }

// authority implements http.RoundTripper. It ends requests when the relay stops,
// and reports the failures that autocert discards.
type authority struct {
	running context.Context
	next    http.RoundTripper
	report  func(error)
}

// newTransport keeps no connections, because requests come months apart.
func newTransport(roots *x509.CertPool) http.RoundTripper {
	return &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
}

// RoundTrip implements http.RoundTripper.
func (a *authority) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(a.running, requestTimeout)
	defer cancel()
	response, err := a.next.RoundTrip(request.WithContext(ctx))
	var body []byte
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
		_ = response.Body.Close()
	}
	if err != nil {
		if a.running.Err() == nil {
			a.report(fmt.Errorf("%s: %w", request.URL.Host, err))
		}
		return nil, err
	}
	if problem := findProblem(response.StatusCode, body); problem != nil {
		a.report(problem)
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// findProblem returns the error in a response (RFC 8555, sections 6.7 and 8), or nil.
func findProblem(status int, body []byte) error {
	type problem struct{ Type, Detail string }
	var doc struct {
		problem
		Challenges []struct{ Error *problem }
	}
	_ = json.Unmarshal(body, &doc) // a chain is not JSON, nor is a proxy's error page
	for _, c := range doc.Challenges {
		if c.Error != nil {
			return refusal(c.Error.Detail)
		}
	}
	switch {
	case status < 400, strings.HasSuffix(doc.Type, ":badNonce"): // routine, and retried
		return nil
	case doc.Detail != "":
		return refusal(doc.Detail)
	}
	return fmt.Errorf("the authority answers %d %s", status, http.StatusText(status))
}
