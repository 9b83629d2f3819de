package device

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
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
		// The error may quote the address.
		_, masked := client.New(devicestore.MaskURL(address), "")
		return "", cmp.Or(masked, fmt.Errorf("%w: the registration token has invalid characters", client.ErrURL))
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
	case port != "" && port != client.DefaultPort(u.Scheme):
		u.Host = net.JoinHostPort(host, port)
	case strings.Contains(host, ":"):
		u.Host = "[" + host + "]"
	default:
		u.Host = host
	}
	return u.String(), nil
}

// splitRegistration splits a normalized address into the relay's own address and
// the registration token, if it has one.
func splitRegistration(url string) (relay, token string) {
	if !strings.HasSuffix(devicestore.MaskURL(url), syncwire.RegistrationPrefix+syncwire.MaskedToken) {
		return url, ""
	}
	i := strings.LastIndex(url, syncwire.RegistrationPrefix)
	return url[:i], url[i+len(syncwire.RegistrationPrefix):]
}

// findRelay returns the relay with a normalized address, or else one that
// differs only in its registration token, or else the zero Relay.
func (d *Device) findRelay(url string) (found devicestore.Relay, err error) {
	relays, err := d.store.Relays()
	want, _ := splitRegistration(url)
	for _, rel := range relays {
		if rel.URL == url {
			return rel, nil
		}
		if got, _ := splitRegistration(rel.URL); got == want {
			found = rel
		}
	}
	return found, err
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
