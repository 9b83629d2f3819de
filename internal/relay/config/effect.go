package config

import (
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// checkEffect fails for settings that cannot have an effect.
func (c Config) checkEffect(s *settings.Set) {
	trustsUnix := slices.Contains(c.TrustedProxies, limit.UnixPeer)
	switch {
	case c.MaxConns > 0 && c.MaxConnsPerIP > c.MaxConns:
		s.NoEffect(settings.EnvConnsPerIP, fmt.Sprintf("%d is more than the %d connections of %s", c.MaxConnsPerIP, c.MaxConns, EnvMaxConns))
	case s.AddressLimit() != "" && c.Unix() && !trustsUnix:
		s.NoEffect(s.AddressLimit(), "peers on a Unix socket have no address; set "+EnvProxies+"=unix to read it from X-Forwarded-For")
	case len(c.TrustedProxies) > 0 && c.Unix() && !trustsUnix:
		s.NoEffect(EnvProxies, "the relay listens only on Unix sockets, so add unix to the list")
	case trustsUnix && !slices.ContainsFunc(c.AllAddrs(), isUnix):
		s.NoEffect(EnvProxies, "the list contains unix, but the relay does not listen on a Unix socket")
	}
}
