package device

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/client"
)

// RelayURL normalizes a relay's address, so that a device cannot add one relay
// twice: no trailing slash, a lower-case host, no default port. A Unix socket's
// path is made absolute, because the next command may run in another directory;
// a name that begins with @ is not a path. The error is client.ErrURL.
func RelayURL(address string) (string, error) {
	if path, unix := strings.CutPrefix(address, "unix:"); unix {
		return socketURL(path)
	}
	r, err := client.New(address, "")
	if err != nil {
		return "", err
	}
	u := *r.Base
	host, port := strings.ToLower(u.Hostname()), u.Port()
	if port != "" {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return "", fmt.Errorf("%w: port %s is not 1 to 65535", client.ErrURL, port)
		}
		port = strconv.FormatUint(n, 10)
	}
	switch {
	case port != "" && port != map[string]string{"http": "80", "https": "443"}[u.Scheme]:
		u.Host = net.JoinHostPort(host, port)
	case strings.Contains(host, ":"):
		u.Host = "[" + host + "]"
	default:
		u.Host = host
	}
	return u.String(), nil
}

func socketURL(path string) (string, error) {
	if path == "" {
		return "", fmt.Errorf("%w: unix: has no path", client.ErrURL)
	}
	if path[0] == '@' {
		return "unix:" + path, nil
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return "", fmt.Errorf("%w: %w", client.ErrURL, err)
	}
	return "unix:" + path, nil
}
