package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const maxAddrs = 8 // addresses tried per name

// checkAddress finds out how connections reach the relay.
func (d *doctor) checkAddress(ctx context.Context) finding {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	if path, unix := strings.CutPrefix(d.Relay.String(), "unix:"); unix {
		return d.connect(ctx, "unix", []string{path})
	}
	switch proxy, err := d.Relay.Proxy(); {
	case err != nil:
		d.dead = "the proxy's variable cannot be used"
		return fail(err.Error(), "correct the variable, or unset it to connect directly")
	case proxy != "":
		return warn("connections go through the HTTP proxy "+quote(proxy),
			"the checks include that proxy; to connect directly, unset HTTP_PROXY and HTTPS_PROXY, or set NO_PROXY")
	}
	found := d.connectByName(ctx)
	if advice := transport.ProxyAdvice(d.Relay.Base); advice != "" && d.dead != "" {
		found.advice += "; " + advice
	}
	return found
}

// connectByName resolves the relay's name and connects to its addresses.
func (d *doctor) connectByName(ctx context.Context) finding {
	host, port := d.Relay.Base.Hostname(), d.Relay.Base.Port()
	if port == "" {
		port = client.DefaultPort(d.Relay.Base.Scheme)
	}
	names, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		d.dead = "the name is not known"
		return fail(fmt.Sprintf("the name %s is not known: %s", quote(host), quote(err.Error())),
			"check the spelling, and the DNS of this machine")
	}
	var addrs []string
	for _, name := range names[:min(len(names), maxAddrs)] {
		addrs = append(addrs, net.JoinHostPort(name, port))
	}
	return d.connect(ctx, "tcp", addrs)
}

// connect tries all addresses. One that answers is enough to go on.
func (d *doctor) connect(ctx context.Context, network string, addrs []string) finding {
	var good, bad []string
	var last error
	var dialer net.Dialer
	var took time.Duration
	for i, addr := range addrs {
		// Split the remaining time among the addresses.
		deadline, _ := ctx.Deadline()
		one, cancel := context.WithTimeout(ctx, time.Until(deadline)/time.Duration(len(addrs)-i))
		begin := time.Now()
		c, err := dialer.DialContext(one, network, addr)
		cancel()
		if err != nil {
			bad, last = append(bad, quote(addr)), err
			continue
		}
		took = time.Since(begin)
		good = append(good, quote(addr))
		_ = c.Close()
	}
	switch {
	case len(good) == 0:
		d.dead = "the relay cannot be reached"
		return fail(strings.Join(bad, ", ")+": "+reason(last).Error(), adviceDial(last, d.Relay.Local()))
	case len(bad) > 0 && !d.Relay.Local():
		return warn(fmt.Sprintf("%s answers, %s does not: %s", strings.Join(good, ", "), strings.Join(bad, ", "), reason(last)),
			"clients that try the dead address first are slow: have the relay or its proxy listen on it, or take it out of the DNS")
	}
	return ok("%s answers, %v to connect", strings.Join(good, ", "), took.Round(10*time.Microsecond))
}

func adviceDial(err error, local bool) string {
	switch {
	case errors.Is(err, syscall.ENOENT):
		return "there is no such socket: is the relay running, with AEP_HOST=unix:/path?"
	case errors.Is(err, syscall.EACCES):
		return "this user may not open the socket: see its owner and mode"
	case platform.ConnRefused(err) && local:
		return "nothing listens there: start the relay (sluice up or sluice serve), or give its port"
	case platform.ConnRefused(err):
		return "nothing listens there: is the relay running and bound to this address (AEP_HOST, AEP_PORT)?"
	}
	return "the host is unreachable: check the address, routes and firewalls"
}

// checkTLS makes a handshake and looks at the certificate.
func (d *doctor) checkTLS(ctx context.Context) finding {
	if d.Relay.Base.Scheme != "https" {
		if d.Relay.Local() {
			return ok("none, and the relay is on this machine")
		}
		return warn("none: token and events cross the network in the clear",
			"give the relay a certificate (docs/reference/tls.md) or a proxy with TLS (docs/deploy), and use an https URL")
	}
	a, err := d.askRaw(ctx)
	if err != nil {
		d.dead = "there is no TLS connection"
		seen := strings.TrimSuffix(reason(err).Error(), "; "+client.AuthorityAdvice)
		seen = strings.TrimSuffix(seen, "; "+transport.SchemeAdvice)
		return fail("no TLS connection: "+seen, adviceTLS(err))
	}
	state := a.full.TLS
	if state == nil || len(state.PeerCertificates) == 0 {
		d.dead = "there is no TLS connection"
		return fail("the answer came without TLS", "give an https URL of a port that speaks TLS")
	}
	leaf := state.PeerCertificates[0]
	return judgeExpiry(tls.VersionName(state.Version)+", certificate", leaf.NotAfter, leaf.NotAfter.Sub(leaf.NotBefore))
}

// askRaw requests /healthz and returns net/http's error unchanged.
func (d *doctor) askRaw(ctx context.Context) (*answer, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	request, err := d.Relay.Request(ctx, http.MethodGet, "/healthz", nil, nil)
	if err != nil {
		return nil, err
	}
	response, err := d.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	return &answer{status: response.StatusCode, header: response.Header, full: response}, nil
}

func adviceTLS(err error) string {
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	var host x509.HostnameError
	var plain tls.RecordHeaderError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "renew the certificate; if it is fresh, the clock of this machine is wrong"
	case errors.As(err, &unknown):
		return "the certificate authority is not trusted here: serve the whole chain, or pass your authority with --ca-file"
	case errors.As(err, &host) && len(host.Certificate.DNSNames) == 0 && len(host.Certificate.IPAddresses) == 0:
		return "the certificate has no subjectAltName for a host, and its common name does not count: make a new one as docs/reference/tls.md shows"
	case errors.As(err, &host):
		return "the certificate is for another name: use that name, or get a certificate for this one"
	case errors.As(err, &plain), strings.Contains(err.Error(), "server gave HTTP response"):
		return "the port does not speak TLS: use http://, or the port that does (SLUICE_TLS_PORT, or a proxy's)"
	}
	return "see the log of the relay or the reverse proxy; with SLUICE_DOMAIN, handshakes fail until there is a certificate"
}
