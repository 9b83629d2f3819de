package upstream

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/firehose"
)

// ParseUpstream parses NAME, wss://NAME, ws://localhost:PORT or
// ws://127.0.0.1:PORT. It returns the lower-case name, with a port only for
// those two local names, and whether to connect without TLS (F53). The error is
// ErrBadHostname.
func ParseUpstream(text string) (hostname string, noSSL bool, err error) {
	bad := func(why string) (string, bool, error) {
		shown := text
		if at := strings.LastIndexByte(text, '@'); at >= 0 { // what is before it may be a password
			shown = "..." + text[at:]
		}
		return "", false, fmt.Errorf("%w: %.100q: %s", ErrBadHostname, shown, why)
	}
	name := strings.ToLower(text)
	if scheme, rest, found := strings.Cut(name, "://"); found {
		if scheme != "ws" && scheme != "wss" {
			return bad("the scheme is not ws or wss")
		}
		name, noSSL = rest, scheme == "ws"
	}
	host, port, hasPort := strings.Cut(name, ":")
	local := host == "localhost" || host == "127.0.0.1"
	switch {
	case strings.Contains(name, "@"):
		return bad("a user or password is not allowed")
	case strings.ContainsAny(name, "/?#"):
		return bad("a path or query is not allowed, not even a final slash")
	case host == "":
		return bad("the host name is missing")
	case !local && (host[0] == '[' || net.ParseIP(host) != nil):
		return bad("a domain name is needed; the only IP address allowed is 127.0.0.1")
	case !local && !strings.Contains(host, "."):
		return bad("a domain name with a dot is needed; only localhost may have no dot, a port or no TLS")
	case !local && !firehose.ValidHandle(host):
		return bad("a domain name is needed: letters, digits and hyphens, with dots between its parts")
	case !local && hasPort:
		return bad("a port is allowed only for localhost")
	case !local && noSSL:
		return bad("TLS is required except for localhost")
	case noSSL && !hasPort:
		return bad("localhost without TLS needs a port")
	case hasPort && !validPort(port):
		return bad("the port is not 1 to 65535")
	}
	return name, noSSL, nil
}

// validPort reports whether text is a port in its shortest form.
func validPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return err == nil && n > 0 && strconv.FormatUint(n, 10) == text
}
