package client

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// TunnelWebSockets makes t open ws:// connections through a forward proxy with
// CONNECT (RFC 6455, section 4.1), and returns t. Package http does that only
// for TLS, and most proxies drop the Upgrade header of a plain request. t must
// have Proxy and DialContext.
func TunnelWebSockets(t *http.Transport) *http.Transport {
	t.RegisterProtocol("http", tunnel{t})
	return t
}

type tunnel struct{ base *http.Transport }

// RoundTrip serves upgrades that go through an HTTP proxy, and leaves all other
// requests to the base transport.
func (t tunnel) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Header.Get("Upgrade") == "" {
		return nil, http.ErrSkipAltProtocol
	}
	proxy, err := t.base.Proxy(req)
	if err != nil || proxy == nil || (proxy.Scheme != "http" && proxy.Scheme != "https") {
		return nil, http.ErrSkipAltProtocol
	}
	once := t.base.Clone()
	once.Proxy, once.DisableKeepAlives = nil, true
	once.DialContext = func(_ context.Context, _, target string) (net.Conn, error) {
		return t.connect(req.Context(), proxy, target) // the transport's context has no deadline
	}
	resp, err := once.RoundTrip(req)
	if refusal, ok := errors.AsType[*Refusal](err); ok && refusal.Status != http.StatusProxyAuthRequired {
		return t.withoutTunnel(req, refusal)
	}
	return resp, err
}

// withoutTunnel sends the upgrade as a plain request: some proxies offer CONNECT
// only for port 443 and forward upgrades. If this one does not, the error is its
// refusal of CONNECT.
func (t tunnel) withoutTunnel(req *http.Request, refusal error) (*http.Response, error) {
	once := t.base.Clone()
	once.DisableKeepAlives = true
	resp, err := once.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	switch resp.StatusCode {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusUpgradeRequired:
		_ = resp.Body.Close()
		return nil, refusal
	}
	return resp, nil
}

// connect returns a connection to target through the proxy.
func (t tunnel) connect(ctx context.Context, proxy *url.URL, target string) (net.Conn, error) {
	raw, err := t.base.DialContext(ctx, "tcp", net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), proxy.Scheme)))
	if err != nil {
		return nil, fmt.Errorf("proxy: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := raw
	if proxy.Scheme == "https" {
		config := cmp.Or(t.base.TLSClientConfig.Clone(), &tls.Config{})
		config.ServerName, config.NextProtos = proxy.Hostname(), nil
		conn = tls.Client(raw, config)
	}
	if err := requestTunnel(conn, proxy, target); err != nil {
		_ = raw.Close()
		return nil, err
	}
	return conn, nil
}

// requestTunnel sends CONNECT and reads the proxy's answer.
func requestTunnel(conn net.Conn, proxy *url.URL, target string) error {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: target}, Host: target, Header: http.Header{}}
	if proxy.User != nil {
		password, _ := proxy.User.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(proxy.User.Username()+":"+password)))
	}
	if err := req.Write(conn); err != nil {
		return fmt.Errorf("proxy: %w", err)
	}
	// The buffer cannot swallow bytes of the relay, which never speaks first.
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, MaxAnswerBytes)), req)
	if err != nil {
		return fmt.Errorf("proxy: %w", err)
	}
	what := "CONNECT " + target + " through " + proxy.Host + " (HTTP_PROXY, NO_PROXY)"
	switch status := resp.StatusCode; {
	case status/100 == 2:
		return nil
	case temporary(status) && status != http.StatusNotImplemented:
		return fmt.Errorf("the proxy answers %s to %s", statusLine(status), what)
	}
	return &Refusal{Proxy: true, Status: resp.StatusCode, Text: what}
}
