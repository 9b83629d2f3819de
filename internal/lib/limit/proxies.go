package limit

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"unsafe"
)

const (
	// maxProxies bounds the list of trusted proxies, which is searched from
	// start to end; the largest public lists have some hundred entries.
	maxProxies = 1000
	// maxHops bounds how many addresses of a header are looked at. Real chains
	// have fewer than ten.
	maxHops = 64
	// maxAddrBytes is the length of the longest textual address with
	// brackets and port.
	maxAddrBytes = len("[ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255]:65535")
)

// UnixPeer is the list entry that means every peer on a Unix socket.
const UnixPeer = "unix"

// Causes of a [ProxyError].
var (
	ErrProxyEntry  = errors.New("not an IP address, a range such as 10.0.0.0/8, or unix")
	ErrProxyZone   = errors.New("IPv6 zones are not supported")
	ErrProxyMapped = errors.New("write an IPv4-mapped range in IPv4 notation")
	ErrProxyCount  = fmt.Errorf("more than %d entries (fixed limit)", maxProxies)
)

// ProxyError describes an invalid entry in the list of proxies.
type ProxyError struct {
	Entry string // as written
	Err   error  // what is wrong with it
}

// Error implements error with one line.
func (e *ProxyError) Error() string {
	const most = 64
	entry := e.Entry
	if len(entry) > most {
		entry = entry[:most] + "..."
	}
	return strconv.Quote(entry) + " is not a valid proxy: " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *ProxyError) Unwrap() error { return e.Err }

// ParseProxies parses a comma-separated list of IP addresses, CIDR ranges and
// "unix", which means every peer on a Unix socket. It ignores surrounding white
// space and empty entries, clears host bits and unmaps IPv4. The error is a
// [*ProxyError].
func ParseProxies(list string) ([]string, error) {
	var entries []string
	for entry := range strings.SplitSeq(list, ",") {
		entry = strings.TrimSpace(entry)
		if entry == "" {
			continue
		}
		if len(entries) == maxProxies {
			return nil, &ProxyError{Entry: entry, Err: ErrProxyCount}
		}
		if strings.EqualFold(entry, UnixPeer) {
			entries = append(entries, UnixPeer)
			continue
		}
		p, err := parsePrefix(entry)
		if err != nil {
			return nil, &ProxyError{Entry: entry, Err: err}
		}
		if p.IsSingleIP() {
			entries = append(entries, p.Addr().String())
		} else {
			entries = append(entries, p.String())
		}
	}
	return entries, nil
}

// parsePrefix reads an address or a range.
func parsePrefix(entry string) (netip.Prefix, error) {
	if strings.Contains(entry, "%") {
		return netip.Prefix{}, ErrProxyZone
	}
	if addr, err := netip.ParseAddr(entry); err == nil {
		addr = addr.Unmap()
		return netip.PrefixFrom(addr, addr.BitLen()), nil
	}
	p, err := netip.ParsePrefix(entry)
	switch {
	case err != nil:
		return netip.Prefix{}, ErrProxyEntry
	case p.Addr().Is4In6():
		return netip.Prefix{}, ErrProxyMapped
	}
	return p.Masked(), nil
}

// Proxies is the set of proxies trusted to report a client's address. A nil
// Proxies trusts nobody. Immutable; any goroutine.
type Proxies struct {
	// immutable after construction
	trusted []netip.Prefix
	unix    bool // peers on Unix sockets
}

// NewProxies returns the proxies of a list as [ParseProxies] returns it. An
// empty list is nil. The error is a [*ProxyError].
func NewProxies(list []string) (*Proxies, error) {
	if len(list) == 0 {
		return nil, nil
	}
	p := &Proxies{}
	for _, entry := range list {
		if entry == UnixPeer {
			p.unix = true
			continue
		}
		prefix, err := parsePrefix(entry)
		if err != nil {
			return nil, &ProxyError{Entry: entry, Err: err}
		}
		p.trusted = append(p.trusted, prefix)
	}
	return p, nil
}

// Client returns the address of the client behind a connection (LIMIT-5): that
// of the peer, or, if the peer is a trusted proxy, what the proxies wrote into
// X-Forwarded-For. peer is the other end of the connection, invalid for a Unix
// socket; forwardedFor has the values of the header lines in the order in which
// they came.
//
// Addresses are read from the right, where the nearest proxy appends. The first
// untrusted one is the client; those to its left may be forged and are ignored.
// If all are trusted, the leftmost is the client. An invalid entry ends the
// search at the last valid one. The result has no port or zone, and IPv4 is
// unmapped. It is invalid only if peer is invalid and no address was found.
//
// forwardedFor is borrowed until return. It allocates only for an invalid
// entry.
func (p *Proxies) Client(peer netip.Addr, forwardedFor [][]byte) netip.Addr {
	client := peer.Unmap().WithZone("")
	hops := 0
	for line := len(forwardedFor) - 1; line >= 0; line-- {
		for rest, more := forwardedFor[line], true; more; {
			if hops == maxHops || !p.Trusts(client) {
				return client
			}
			hops++
			entry := rest
			comma := bytes.LastIndexByte(rest, ',')
			if more = comma >= 0; more {
				rest, entry = rest[:comma], rest[comma+1:]
			}
			entry = bytes.Trim(entry, " \t")
			if len(entry) == 0 {
				continue // an empty list element (RFC 9110 section 5.6.1.2)
			}
			addr, ok := parseHop(entry)
			if !ok {
				return client
			}
			client = addr
		}
	}
	return client
}

// Trusts reports whether peer is a trusted proxy.
func (p *Proxies) Trusts(peer netip.Addr) bool {
	if p == nil {
		return false
	}
	if !peer.IsValid() {
		return p.unix
	}
	for i := range p.trusted {
		if p.trusted[i].Contains(peer) {
			return true
		}
	}
	return false
}

// parseHop parses an address with optional brackets and port. Zones are
// rejected, since they mean nothing on another machine. entry is borrowed until
// return.
func parseHop(entry []byte) (netip.Addr, bool) {
	if len(entry) > maxAddrBytes || bytes.IndexByte(entry, '%') >= 0 {
		return netip.Addr{}, false
	}
	text, bracketed := bytes.CutPrefix(entry, []byte("["))
	var port []byte
	withPort := false
	if bracketed {
		var closed bool
		if text, port, closed = bytes.Cut(text, []byte("]")); !closed {
			return netip.Addr{}, false
		}
		if len(port) > 0 {
			if port, withPort = bytes.CutPrefix(port, []byte(":")); !withPort {
				return netip.Addr{}, false
			}
		}
	} else if bytes.Count(text, []byte(":")) == 1 {
		text, port, withPort = bytes.Cut(text, []byte(":"))
	}
	if (withPort && !validPort(port)) || len(text) == 0 {
		return netip.Addr{}, false
	}
	// A string conversion would allocate, because the text escapes into the error.
	// This is safe: the error is dropped, and an address without a zone does not
	// refer to the text.
	addr, err := netip.ParseAddr(unsafe.String(&text[0], len(text)))
	if err != nil || (bracketed && !addr.Is6()) {
		return netip.Addr{}, false
	}
	return addr.Unmap(), true
}

// validPort checks for up to five digits. The port is unused, but a malformed
// one makes the entry suspect.
func validPort(port []byte) bool {
	for _, c := range port {
		if c < '0' || c > '9' {
			return false
		}
	}
	return len(port) > 0 && len(port) <= 5
}
