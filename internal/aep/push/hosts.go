package push

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// The names of the settings.
const (
	EnvSwitch = "SLUICE_PUSH"
	EnvHosts  = "SLUICE_PUSH_HOSTS"
)

const (
	maxEndpointBytes = 2048
	httpsPort        = "443"
)

// browserServices are the push services of Chrome, of Chromium and Chrome's previews, and
// of Safari, Firefox and Edge. One that starts with a dot stands for its subdomains.
var browserServices = []string{
	"fcm.googleapis.com", "jmt17.google.com", ".push.apple.com", ".push.services.mozilla.com", ".notify.windows.com",
}

// notPublic has the special ranges that netip counts as global and not private, and the
// ranges that embed an IPv4 address.
var notPublic = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("240.0.0.0/4"),
	netip.MustParsePrefix("::/96"), netip.MustParsePrefix("64:ff9b:1::/48"), netip.MustParsePrefix("2001::/32"),
	netip.MustParsePrefix("2002::/16"), netip.MustParsePrefix("fec0::/10"),
}

// nat64 is how a network with only IPv6 reaches IPv4 addresses (RFC 6052).
var nat64 = netip.MustParsePrefix("64:ff9b::/96")

var (
	errEndpoint  = fmt.Errorf("the endpoint must be an https URL of at most %d bytes, without a user", maxEndpointBytes)
	errNotPublic = errors.New("its address is not public, and " + EnvHosts + " does not name it")
)

// hosts are the operator's further push services, each as host:port in lower case.
type hosts []string

// ParseHosts reads the value of EnvHosts.
func ParseHosts(text string) (list []string, _ error) {
	for entry := range strings.SplitSeq(text, ",") {
		entry = strings.TrimSpace(entry)
		u, err := url.Parse("//" + entry)
		if err != nil || u.Host != entry || !isHost(u) {
			return nil, fmt.Errorf("%s is not a host such as push.example.com or push.example.com:8443", settings.Quote(entry))
		}
		list = append(list, addressOf(u))
	}
	return list, nil
}

// isHost refuses names beyond ASCII, which net/http would dial under another spelling.
func isHost(u *url.URL) bool {
	if u.Port() != "" && !settings.ValidPort(u.Port()) {
		return false
	}
	if ip, err := netip.ParseAddr(u.Hostname()); err == nil {
		return ip.Zone() == ""
	}
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
	return u.Hostname() != "" && strings.Trim(u.Hostname(), allowed) == ""
}

func addressOf(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = httpsPort
	}
	return net.JoinHostPort(strings.ToLower(u.Hostname()), port)
}

// check parses an endpoint that may be dialled (R2212). The error has only its host.
func (h hosts) check(endpoint string) (*url.URL, error) {
	u, err := url.Parse(endpoint)
	if err != nil || len(endpoint) > maxEndpointBytes || u.Scheme != "https" || u.User != nil || !isHost(u) {
		return nil, errEndpoint
	}
	address := addressOf(u)
	name, isHTTPS := strings.CutSuffix(address, ":"+httpsPort)
	isBrowsers := isHTTPS && slices.ContainsFunc(browserServices, func(known string) bool {
		return name == known || (known[0] == '.' && strings.HasSuffix(name, known))
	})
	if !isBrowsers && !slices.Contains(h, address) {
		return nil, fmt.Errorf("this relay does not send to the push service %s; its operator can add it to %s", settings.Quote(name), EnvHosts)
	}
	return u, nil
}

// transport uses no proxy, behind which the address could not be checked.
func (h hosts) transport(roots *x509.CertPool) *http.Transport {
	return &http.Transport{
		DialContext: h.dial, TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true,
		TLSHandshakeTimeout: requestTimeout, IdleConnTimeout: time.Minute, MaxIdleConns: 64,
		MaxResponseHeaderBytes: 16 << 10, DisableCompression: true,
	}
}

// dial checks each address as it connects, so a name cannot change its answer in between (R2213).
func (h hosts) dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: requestTimeout}
	if !slices.Contains(h, strings.ToLower(address)) {
		dialer.Control = refusePrivate
	}
	return dialer.DialContext(ctx, network, address)
}

func refusePrivate(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil || !isPublic(to.Addr()) {
		return errNotPublic
	}
	return nil
}

func isPublic(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	if nat64.Contains(ip) {
		ip = netip.AddrFrom4([4]byte(ip.AsSlice()[12:]))
	}
	isSpecial := slices.ContainsFunc(notPublic, func(p netip.Prefix) bool { return p.Contains(ip) })
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !isSpecial
}
