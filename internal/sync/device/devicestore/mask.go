package devicestore

import (
	"strings"

	"github.com/sluice-relay/sluice/codec/syncwire"
)

// MaskURL returns a relay's address with its registration token hidden (D56).
func MaskURL(url string) string {
	if strings.HasPrefix(url, "unix:") {
		return url
	}
	return syncwire.MaskRegistration(url)
}

// Name returns the relay's address for messages. URL may contain a secret.
func (r Relay) Name() string { return MaskURL(r.URL) }
