package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"
)

// socksTimeout is the minute that package http allows for CONNECT.
const socksTimeout = time.Minute

// UseProxy makes t follow HTTP_PROXY, HTTPS_PROXY and NO_PROXY as they are now, and
// returns t. Call it once, after setting t's dialer and before using t.
//
// It differs from [http.ProxyFromEnvironment] in three ways. It also reads a user and a
// password that are not escaped. It chooses no proxy for any name or address of this
// machine. And where Go ignores a value, it logs [ProxyWarning] and connects directly,
// but tries the proxy if that fails for an https address.
func UseProxy(t *http.Transport) *http.Transport {
	p := readProxies(os.Getenv)
	t.Proxy = p.choose
	t.OnProxyConnectResponse = checkTunnel
	if t.DialContext == nil {
		t.DialContext = new(net.Dialer).DialContext
	}
	if p.plain.isSOCKS() || p.secure.isSOCKS() {
		limitSOCKS(t)
	}
	if p.secure.isFallback && p.secure.url != nil {
		t.DialTLSContext = fallback{t, p}.dial
	}
	return t
}

// ProxyWarning returns what is wrong with the proxy variable for an address, if
// [UseProxy] connects directly in spite of it. Otherwise it returns "". The text
// names the variable and quotes nothing of its value.
func ProxyWarning(address *url.URL) string {
	return readProxies(os.Getenv).variableFor(address).warning()
}

// proxies is what the environment says of proxies. It is immutable.
type proxies struct {
	plain, secure proxyVariable // for http and for https
	exceptions    string        // NO_PROXY
	isCGI         bool
}

// proxyVariable is HTTP_PROXY or HTTPS_PROXY. The zero value is one that is not set.
type proxyVariable struct {
	name       string   // as the environment spells it
	url        *url.URL // nil if the value cannot be read
	isFallback bool     // Go ignores the value, so a direct connection may be what works
}

func readProxies(getenv func(string) string) proxies {
	read := func(upper string) proxyVariable {
		for _, name := range []string{upper, strings.ToLower(upper)} {
			if value := getenv(name); value != "" {
				proxy, isIgnored := parseProxy(value)
				return proxyVariable{name, proxy, isIgnored}
			}
		}
		return proxyVariable{}
	}
	return proxies{
		plain: read("HTTP_PROXY"), secure: read("HTTPS_PROXY"),
		exceptions: cmp.Or(getenv("NO_PROXY"), getenv("no_proxy")),
		isCGI:      getenv("REQUEST_METHOD") != "",
	}
}

// variableFor returns the variable that applies to an address, or the zero value.
func (p proxies) variableFor(address *url.URL) proxyVariable {
	v, port := p.plain, "80"
	if address.Scheme == "https" {
		v, port = p.secure, "443"
	}
	host := address.Hostname()
	if v.name == "" || isThisMachine(host) || isExempt(p.exceptions, host, cmp.Or(address.Port(), port)) {
		return proxyVariable{}
	}
	return v
}

// warned has the warnings that this process has logged, of which there are at most eight.
var warned sync.Map

// choose implements http.Transport.Proxy.
func (p proxies) choose(request *http.Request) (*url.URL, error) {
	switch v := p.variableFor(request.URL); {
	case v.name == "":
		return nil, nil
	case v.isFallback:
		if _, isKnown := warned.LoadOrStore(v.warning(), true); !isKnown {
			slog.Warn(v.warning())
		}
		return nil, nil
	case v.url == nil:
		return nil, errors.New(v.name + " is not a proxy's address; " + proxyForm)
	case p.isCGI && request.URL.Scheme == "http":
		return nil, errors.New("a CGI program cannot use " + v.name + ", because a request's header can set it")
	default:
		return v.url, nil
	}
}

const proxyForm = "write it as http://USER:PASSWORD@HOST:PORT, and percent-encode the user and the password"

func (v proxyVariable) warning() string {
	switch {
	case !v.isFallback:
		return ""
	case v.url != nil && strings.EqualFold(v.name, "HTTPS_PROXY"):
		return v.name + " is not a valid URL, so its proxy is used only if a direct connection fails; " + proxyForm
	}
	return v.name + " is not a valid URL, so its proxy is not used; " + proxyForm
}

func (v proxyVariable) isSOCKS() bool {
	return v.url != nil && strings.HasPrefix(v.url.Scheme, "socks5")
}

// checkTunnel implements http.Transport.OnProxyConnectResponse. Package http would quote
// the proxy's own words, which may repeat the user or the password.
func checkTunnel(_ context.Context, _ *url.URL, _ *http.Request, response *http.Response) error {
	if status := response.StatusCode; status != http.StatusOK {
		return fmt.Errorf("the proxy answers %d %s", status, http.StatusText(status))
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
