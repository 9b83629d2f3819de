package transport

import (
	"bufio"
	"bytes"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"unicode"
)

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

// isExempt reports whether a value of NO_PROXY covers a host and port. The rules are those of
// http.ProxyFromEnvironment, which cannot be asked about a proxy that it ignores.
func isExempt(exceptions, host, port string) bool {
	host = punycode(strings.ToLower(host))
	for entry := range strings.SplitSeq(strings.ToLower(exceptions), ",") {
		if covers(strings.TrimSpace(entry), host, port) {
			return true
		}
	}
	return false
}

// covers reports whether one entry of NO_PROXY covers a host and port.
func covers(entry, host, port string) bool {
	if entry == "*" {
		return true
	}
	address, _ := netip.ParseAddr(host) // not valid for a name
	ip := net.IP(address.AsSlice())
	if _, network, err := net.ParseCIDR(entry); err == nil {
		return network.Contains(ip)
	}
	if name, onlyPort, err := net.SplitHostPort(entry); err == nil {
		if onlyPort != "" && onlyPort != port {
			return false
		}
		entry = name
	}
	if address.IsValid() {
		return ip.Equal(net.ParseIP(entry))
	}
	if entry == "" || net.ParseIP(entry) != nil {
		return false
	}
	domain := punycode(entry)
	if strings.HasPrefix(domain, "*.") || strings.HasPrefix(domain, ".") { // only the names below it
		return strings.HasSuffix(host, strings.TrimPrefix(domain, "*"))
	}
	return host == domain || strings.HasSuffix(host, "."+domain)
}

// punycode returns an international name in ASCII. The standard library offers
// that only as it writes a request's Host header.
func punycode(name string) string {
	if !strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) {
		return name
	}
	var head bytes.Buffer
	_ = (&http.Request{URL: &url.URL{Host: name}}).Write(&head) // then the read fails too
	request, err := http.ReadRequest(bufio.NewReader(&head))
	if err != nil || request.Host == "" {
		return name
	}
	return request.Host
}
