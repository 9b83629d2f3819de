package transport

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
)

// EnvPlainProxy is the variable that, if it is 1, lets requests to a plain http relay follow HTTP_PROXY.
const EnvPlainProxy = "SLUICE_PLAIN_PROXY"

// socksTimeout is the minute that package http allows for CONNECT.
const socksTimeout = time.Minute

// fromEnvironment reads the variables once in a process, so tests replace it.
var fromEnvironment = http.ProxyFromEnvironment

// UseProxy makes t follow HTTP_PROXY, HTTPS_PROXY and NO_PROXY, and returns t. Call it
// once, after setting t's dialer and before using t.
//
// It differs from [http.ProxyFromEnvironment] in two ways. It chooses no proxy for any name
// or address of this machine. And a value that Go would ignore or misread is an error.
func UseProxy(t *http.Transport) *http.Transport {
	t.Proxy = chooseProxy
	t.OnProxyConnectResponse = checkTunnel
	if t.DialContext == nil {
		t.DialContext = new(net.Dialer).DialContext
	}
	if slices.ContainsFunc([]string{"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy"}, namesSOCKS) {
		limitSOCKS(t)
	}
	return t
}

// UseProxyForRelay is like [UseProxy], but connects directly to a plain http address
// unless [EnvPlainProxy] is 1, because the proxy would read the token (R4453).
func UseProxyForRelay(t *http.Transport) *http.Transport {
	UseProxy(t)
	t.Proxy = func(request *http.Request) (*url.URL, error) {
		if forbidsProxy(request.URL) {
			return nil, nil
		}
		return chooseProxy(request)
	}
	return t
}

func forbidsProxy(relay *url.URL) bool {
	return relay.Scheme == "http" && os.Getenv(EnvPlainProxy) != "1"
}

// chooseProxy implements http.Transport.Proxy.
func chooseProxy(request *http.Request) (*url.URL, error) {
	if isThisMachine(request.URL.Hostname()) {
		return nil, nil
	}
	upper := strings.ToUpper(request.URL.Scheme) + "_PROXY"
	for _, name := range []string{upper, strings.ToLower(upper)} {
		if value := os.Getenv(name); value != "" && !isReadable(value) {
			return nil, fmt.Errorf("%s is not a proxy's address; write it as http://USER:PASSWORD@HOST:PORT, and percent-encode the user and the password", name)
		}
	}
	return fromEnvironment(request)
}

// isThisMachine reports whether a host would mean the proxy's own machine to a proxy (R4432).
// It is too wide to decide where a token may go in the clear: DNS may answer for a.localhost.
func isThisMachine(host string) bool {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if address, err := netip.ParseAddr(host); err == nil {
		address = address.WithZone("").Unmap()
		return address.IsLoopback() || address.IsUnspecified()
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// isReadable reports whether Go finds the proxy in a variable's value. Go ends the host at
// the first "/", "?" or "#", even within a password, which its errors would then show.
func isReadable(value string) bool {
	if !strings.Contains(value, "://") {
		value = "http://" + value
	}
	u, err := url.Parse(value)
	if err != nil || u.Scheme == "" || u.Hostname() == "" || strings.HasSuffix(u.Host, ":") {
		return false
	}
	return !strings.Contains(u.Path+u.RawQuery+u.Fragment, "@")
}

func namesSOCKS(variable string) bool {
	return strings.HasPrefix(strings.ToLower(os.Getenv(variable)), "socks5")
}

// checkTunnel implements http.Transport.OnProxyConnectResponse. Package http would quote
// the proxy's own words, which may repeat the user or the password.
func checkTunnel(_ context.Context, _ *url.URL, _ *http.Request, response *http.Response) error {
	if status := response.StatusCode; status != http.StatusOK {
		return advisedError{fmt.Errorf("the proxy answers %d %s", status, http.StatusText(status)), bypassAdvice}
	}
	return nil
}

// limitSOCKS ends the handshakes that a SOCKS proxy never answers. Package http sets them no
// limit, and goes on after their request has ended. Only CloseIdleConnections stops them.
func limitSOCKS(t *http.Transport) {
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		time.AfterFunc(socksTimeout, t.CloseIdleConnections)
		return dial(ctx, network, address)
	}
}
