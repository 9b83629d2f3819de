package client

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/engine/client/logins"
	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// DefaultURL is the address of a relay with default settings.
const DefaultURL = "http://127.0.0.1:8787"

// ErrURL means that a relay's address cannot be used.
var ErrURL = errors.New("bad relay URL")

// Relay holds a relay's address, token and HTTP client. It is immutable.
type Relay struct {
	// Base is the relay's URL without a trailing slash. It may have a proxy's path
	// prefix.
	Base *url.URL
	// Token is the bearer token, "" for none. It is sent as a header, never in
	// a URL.
	Token string
	// Saved is set if Token is a saved login's or an invitation's, which must go to
	// no other address. Invited tells the two apart.
	Saved, Invited bool
	// HTTP has no timeout once it is connected. Send requests with [Relay.Do], or give
	// them a context that has one.
	HTTP *http.Client
	// Roots are the authorities that HTTP trusts, nil for the system's.
	Roots *x509.CertPool
	// ClockOffset, if set, replaces the difference between the wall clock and the monotonic
	// one. Tests cannot put the machine to sleep.
	ClockOffset func() time.Duration

	socket    string      // path of a Unix socket, "" for TCP
	startedBy string      // see StartedBy
	tokenFile *SecretFile // overrides Token, unless nil
	publisher *Relay      // see ForPublishing
	publishes bool        // this is another relay's publisher
	ifRefused string      // see WithTokenAdvice

	proxy func(*http.Request) (*url.URL, error) // as in HTTP's transport
}

// New returns the relay at an http, https or unix URL (unix:/path). A host without
// a scheme is taken as https, unless it is loopback. The token may be an invitation,
// which [InvitedLogin] then checks. Any other error is ErrURL.
func New(address, token string) (*Relay, error) {
	switch {
	case auth.HasInvitation(address):
		return nil, fmt.Errorf(`%w: this is an invitation; paste it into "sluice login URL"`, ErrURL)
	case auth.HasInvitation(token):
		return newInvited(address, token)
	case address == "":
		address = DefaultURL
	}
	r := &Relay{Token: token}
	if path, unix := strings.CutPrefix(address, "unix:"); unix {
		r.socket, address = path, "http://localhost"
	}
	u, err := url.Parse(logins.WithScheme(address))
	if parse, ok := errors.AsType[*url.Error](err); ok {
		err = parse.Err // without the address: it may hold a secret
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, fmt.Errorf("%w: %q is not http or https", ErrURL, u.Scheme)
	case u.Hostname() == "":
		return nil, fmt.Errorf("%w: %q has no host", ErrURL, plain(u))
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return nil, fmt.Errorf("%w: %q has more than a host and a path", ErrURL, plain(u))
	}
	u.Path = strings.TrimRight(u.Path, "/")
	r.Base = u
	dialer := &net.Dialer{Timeout: 10 * time.Second, KeepAlive: 30 * time.Second}
	base := transport.UseProxyForRelay(&http.Transport{
		TLSHandshakeTimeout: 10 * time.Second,
		MaxIdleConnsPerHost: 4,
		DisableCompression:  true, // a compressing proxy would delay a stream
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if r.socket != "" {
				return dialer.DialContext(ctx, "unix", r.socket)
			}
			conn, err := dialer.DialContext(ctx, network, addr)
			if r.startedBy != "" && platform.ConnRefused(err) {
				err = fmt.Errorf("%w; start it with %q", err, r.startedBy)
			}
			return conn, transport.WithProxyAdvice(err, u)
		},
	})
	r.proxy = base.Proxy
	r.HTTP = &http.Client{CheckRedirect: checkRedirect, Transport: TunnelWebSockets(base)}
	return r, nil
}

// Proxy returns the scheme, host and port of the proxy that all connections go through, or ""
// if they are direct. The error is that of a variable that names no proxy.
func (r *Relay) Proxy() (string, error) {
	proxy, err := r.proxy(&http.Request{URL: r.Base})
	if proxy == nil {
		return "", err
	}
	return proxy.Scheme + "://" + proxy.Host, nil
}

// StartedBy names the command that starts the relay, for the error of a refused
// connection. Call it right after New.
func (r *Relay) StartedBy(command string) { r.startedBy = command }

// plain formats a URL without the parts that may hold a secret.
func plain(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

// Local reports whether the relay is on this machine, by its address.
func (r *Relay) Local() bool {
	host := r.Base.Hostname()
	ip := net.ParseIP(host)
	return r.socket != "" || host == "localhost" || (ip != nil && ip.IsLoopback())
}

// String returns the relay's address for display.
func (r *Relay) String() string {
	if r.socket != "" {
		return "unix:" + r.socket
	}
	return r.Base.String()
}

// URL returns the address of one of the relay's paths.
func (r *Relay) URL(path string, query url.Values) string {
	u := *r.Base
	u.Path += path
	u.RawQuery = query.Encode()
	return u.String()
}

// Request makes a request with the headers that each one needs.
func (r *Relay) Request(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, r.URL(path, query), body)
	if err != nil {
		return nil, err
	}
	r.authorize(req.Header)
	req.Header.Set("AEP-Version", "0.1")
	return req, nil
}

// Header returns the headers of a WebSocket handshake.
func (r *Relay) Header() http.Header {
	h := http.Header{}
	r.authorize(h)
	return h
}

func (r *Relay) authorize(h http.Header) {
	token := r.Token
	if r.tokenFile != nil {
		token = r.tokenFile.Read()
	}
	if token != "" {
		h.Set("Authorization", "Bearer "+token)
	}
}

// WithToken returns the same relay with another token. It shares r's connections.
func (r *Relay) WithToken(token string) *Relay {
	relay := *r
	relay.Token = token
	relay.tokenFile = nil
	relay.publisher = nil
	return &relay
}

// WithoutRedirects returns the same relay with a client that follows no
// redirect. It shares r's connections.
func (r *Relay) WithoutRedirects() *Relay {
	relay, h := *r, *r.HTTP
	h.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	relay.HTTP = &h
	return &relay
}

// DefaultPort returns the port of an http or https address that names none.
func DefaultPort(scheme string) string {
	if scheme == "https" {
		return "443"
	}
	return "80"
}
