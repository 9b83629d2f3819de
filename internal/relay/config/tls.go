package config

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/relay/certs"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// Names of the variables of TLS and the PROXY protocol.
const (
	EnvTLSCert       = "SLUICE_TLS_CERT"
	EnvTLSKey        = "SLUICE_TLS_KEY"
	EnvTLSPort       = "SLUICE_TLS_PORT"
	EnvTLSHost       = "SLUICE_TLS_HOST"
	EnvDomain        = "SLUICE_DOMAIN"
	EnvDirectory     = "SLUICE_ACME_DIRECTORY"
	EnvCAFile        = "SLUICE_CA_FILE"
	EnvProxyProtocol = "SLUICE_PROXY_PROTOCOL"
)

// The kinds of listener, as SLUICE_PROXY_PROTOCOL and socket units name them.
const (
	KindPlain = "plain"
	KindTLS   = "tls"
)

const (
	tlsPort  = 8443
	acmePort = 443 // where an authority validates (RFC 8737, section 3)
	// maxDomains bounds the orders at a start, and the series of a metric.
	maxDomains = 100
)

// TLS holds the settings of the TLS listener.
type TLS struct {
	// The certificate comes from CertFile and KeyFile, or by ACME from Directory for
	// Domains, which are in lower case. CAFile has further authorities that the
	// relay trusts when it dials, as to Directory.
	CertFile, KeyFile string
	Domains           []string
	Directory, CAFile string

	// Port, Host and Sockets are like those of Config; see [Config.TLSAddrs].
	Port    int
	Host    string
	Sockets []net.Listener
}

// Enabled reports whether there is a TLS listener.
func (t TLS) Enabled() bool { return t.CertFile != "" || len(t.Domains) > 0 }

// NamedTLS marks an inherited listener whose name is tls, for [FromEnv].
type NamedTLS struct{ net.Listener }

// declareTLS declares the settings of TLS.
func (c *Config) declareTLS(s *settings.Set) {
	t := &c.TLS
	s.Optional(EnvTLSCert, "none", settings.Path(&t.CertFile),
		"PEM file of the certificate and its chain; turns the TLS listener on; reloaded when it changes")
	s.Optional(EnvTLSKey, "none", settings.Path(&t.KeyFile),
		"PEM file of the private key of SLUICE_TLS_CERT")
	s.Optional(EnvDomain, "none", settings.List(&t.Domains, parseDomains),
		"comma-separated host names to get certificates for by ACME; turns the TLS listener on; setting it accepts the certificate authority's terms of service")
	switch {
	case len(t.Domains) > 0:
		t.Port, t.Directory = acmePort, certs.DefaultDirectory
	case t.Enabled():
		t.Port = tlsPort
	}
	s.Optional(EnvDirectory, "that of Let's Encrypt", settings.Text(&t.Directory).Checked(checkDirectory),
		"directory URL of the ACME certificate authority")
	s.Optional(EnvCAFile, "none", settings.Path(&t.CAFile),
		"PEM file of a private certificate authority to trust for issuers' keys, upstream firehoses and SLUICE_ACME_DIRECTORY")

	port := settings.Int(&t.Port, 0, math.MaxUint16).Checked(t.needsCertificate)
	s.Optional(EnvTLSPort, "with SLUICE_DOMAIN 443, otherwise 8443", port.Printed(t.formatPort),
		"TCP port of the TLS listener; 0 picks a free one")
	s.Optional(EnvTLSHost, "AEP_HOST, else loopback, or all interfaces with a token", bindHost(&t.Host, EnvTLSPort).Checked(t.needsCertificate),
		"address or host name that the TLS listener binds")
}

func (t *TLS) needsCertificate(string) error {
	if t.Enabled() {
		return nil
	}
	return fmt.Errorf("%w: set %s and %s, or %s", settings.ErrNoEffect, EnvTLSCert, EnvTLSKey, EnvDomain)
}

func (t *TLS) formatPort() string {
	if !t.Enabled() {
		return ""
	}
	return strconv.Itoa(t.Port)
}

// parseDomains reads a list of names that TLS-ALPN-01 can validate.
func parseDomains(s string) (names []string, _ error) {
	words, _ := settings.Split(s)
	for _, word := range words {
		name, err := settings.ParseHost(strings.TrimSuffix(strings.ToLower(word), "."))
		_, notAddr := netip.ParseAddr(name)
		switch {
		case strings.Contains(word, "*"):
			return nil, fmt.Errorf("%s is a wildcard: list each name, or use %s", settings.Quote(word), EnvTLSCert)
		case err != nil, notAddr == nil, !strings.Contains(name, "."), strings.Contains(name, "_"), strings.HasSuffix(name, "."):
			return nil, fmt.Errorf("%s is not a full host name in ASCII, such as relay.example.com", settings.Quote(word))
		case slices.Contains(names, name):
		case len(names) == maxDomains:
			return nil, fmt.Errorf("has more than %d names (fixed limit)", maxDomains)
		default:
			names = append(names, name)
		}
	}
	return names, nil
}

func checkDirectory(s string) error {
	if u, err := url.Parse(s); err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil {
		return errors.New("is not an https URL without credentials") // not quoted, for their sake
	}
	return nil
}

// bindProxyProtocol binds a list of kinds of listener, or the word off.
func (c *Config) bindProxyProtocol() settings.Value {
	return settings.List(&c.ProxyProtocol, func(s string) ([]string, error) {
		if strings.EqualFold(s, off) {
			return nil, nil
		}
		return subsetOf([]string{KindPlain, KindTLS})(s)
	}).Printed(func() string {
		if len(c.ProxyProtocol) == 0 {
			return off
		}
		return strings.Join(c.ProxyProtocol, ",")
	})
}

// takeSockets gives each inherited listener to its kind (R961).
func (c *Config) takeSockets(s *settings.Set, sockets []net.Listener) {
	for _, ln := range sockets {
		switch named, isTLS := ln.(NamedTLS); {
		case !isTLS:
			c.Sockets = append(c.Sockets, ln)
		case c.TLS.Enabled():
			c.TLS.Sockets = append(c.TLS.Sockets, named.Listener)
		case !s.Explicit(EnvDomain): // an invalid domain has its own error
			s.Fail(EnvTLSCert, fmt.Errorf("is not set, but the socket %s is named tls: set it and %s, or %s, or disable that socket (sluice-tls.socket)",
				ln.Addr(), EnvTLSKey, EnvDomain))
		}
	}
}

// checkTLS fails for settings of TLS that do not fit together (R960, R964).
func (c Config) checkTLS(s *settings.Set) {
	t, acme := c.TLS, len(c.TLS.Domains) > 0
	switch {
	case t.CertFile != "" && t.KeyFile == "":
		s.Fail(EnvTLSCert, errors.New("needs "+EnvTLSKey))
	case t.KeyFile != "" && t.CertFile == "":
		s.Fail(EnvTLSKey, errors.New("needs "+EnvTLSCert))
	case acme && t.CertFile != "":
		s.Fail(EnvDomain, errors.New("cannot be combined with "+EnvTLSCert+": set one of them"))
	case acme && !c.HasToken() && !s.Explicit(settings.EnvToken):
		s.Fail(EnvDomain, fmt.Errorf("needs a token, because a certificate makes the name public: set %s, %s or %s", settings.EnvToken, settings.EnvTokenFile, EnvAccess))
	case acme && s.Text(settings.EnvCluster) != "":
		s.Fail(EnvDomain, errors.New("does not work in a cluster, where the authority's challenge can reach another node: use "+EnvTLSCert))
	case !acme && t.Directory != "":
		s.NoEffect(EnvDirectory, EnvDomain+" is not set")
	case c.sharesPort():
		s.Fail(EnvTLSPort, fmt.Errorf("%d is also the port of the plain listener (%s)", t.Port, EnvPort))
	case acme && onlyLocal(c.tlsAddrs(c.HasToken())) && !c.Proxied(KindTLS): // checkExposure refuses a short token
		s.Warn("the TLS listener is bound to this machine only, where a certificate authority cannot reach it: set " + EnvTLSHost + "=0.0.0.0")
	}
}

// sharesPort reports whether both listeners would bind one port, and not on two
// named hosts.
func (c Config) sharesPort() bool {
	t := c.TLS
	return t.Enabled() && !c.Inherits() && t.Port != 0 && t.Port == c.Port && !isUnix(c.Host) && !isUnix(t.Host) &&
		(t.Host == "" || t.Host == c.Host)
}

// Proxied reports whether a kind of listener requires the PROXY protocol.
func (c Config) Proxied(kind string) bool { return slices.Contains(c.ProxyProtocol, kind) }

// checkProxyProtocol fails if nobody could connect to a listener (R968).
func (c Config) checkProxyProtocol(s *settings.Set) {
	for _, kind := range c.ProxyProtocol {
		addrs := c.ListenAddrs()
		if kind == KindTLS {
			addrs = c.TLSAddrs()
		}
		admits := func(addr string) bool {
			return slices.ContainsFunc(c.TrustedProxies, func(p string) bool { return (p == limit.UnixPeer) == isUnix(addr) })
		}
		switch {
		case len(addrs) == 0:
			s.Fail(EnvProxyProtocol, c.TLS.needsCertificate(""))
		case !slices.ContainsFunc(addrs, admits):
			s.Fail(EnvProxyProtocol, fmt.Errorf("needs %s to say who may connect to %s", EnvProxies, addrs[0]))
		}
	}
}

// CheckCertificate reads the certificate and its key, if set. The error is a
// [*settings.VariableError]. Loops must not call it.
func (c Config) CheckCertificate() error {
	if c.TLS.CertFile == "" || c.TLS.KeyFile == "" {
		return nil
	}
	if err := certs.CheckFiles(c.TLS.CertFile, c.TLS.KeyFile); err != nil {
		return &settings.VariableError{Env: EnvTLSCert, Err: err}
	}
	return nil
}

// CertificateDoubts returns the warnings about a certificate that
// [Config.CheckCertificate] has passed. Loops must not call it.
func (c Config) CertificateDoubts() []string {
	if c.TLS.CertFile == "" {
		return nil
	}
	return certs.FileDoubts(c.TLS.CertFile, c.TLS.KeyFile)
}
