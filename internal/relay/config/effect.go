package config

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// ErrNoEffect marks a setting that another one makes ineffective. The relay
// refuses to start, because the operator relies on its protection.
var ErrNoEffect = errors.New("has no effect")

// checkEffect fails for settings that cannot have an effect.
func (c Config) checkEffect(r *reader) {
	refuse := func(env, why string) { r.fail(env, fmt.Errorf("%w: %s", ErrNoEffect, why)) }
	trustsUnix := slices.Contains(c.TrustedProxies, limit.UnixPeer)
	noAddress := "peers on a Unix socket have no address; set " + EnvProxies + "=unix to read it from X-Forwarded-For"
	switch {
	case c.MaxConns > 0 && c.MaxConnsPerIP > c.MaxConns:
		refuse(EnvConnsPerIP, fmt.Sprintf("%d is more than the %d connections of %s", c.MaxConnsPerIP, c.MaxConns, EnvMaxConns))
	case c.addressLimit() != "" && c.Unix() && !trustsUnix:
		refuse(c.addressLimit(), noAddress)
	case c.IngestRate > 0 && c.IngestBurst == 0:
		r.fail(EnvIngestBurst, fmt.Errorf("\"0\" is %w: at least 1 with %s", ErrRange, EnvIngestRate))
	case c.IngestRate == 0 && c.IngestBurst > 0:
		refuse(EnvIngestBurst, EnvIngestRate+" sets no limit")
	case len(c.TrustedProxies) > 0 && c.Unix() && !trustsUnix:
		refuse(EnvProxies, "the relay listens only on Unix sockets, so add unix to the list")
	case trustsUnix && !slices.ContainsFunc(c.ListenAddrs(), isUnix):
		refuse(EnvProxies, "the list contains unix, but the relay does not listen on a Unix socket")
	case c.History.Enabled() && !c.Serves(SurfaceAEP):
		refuse(either(c.Cluster.Enabled(), EnvCluster, EnvHistory), "it applies to the aep surface, which "+EnvSurfaces+" leaves out")
	case !c.History.Enabled() && c.History.MaxAge != defaultHistoryAge:
		refuse(EnvHistoryAge, "neither "+EnvHistory+" nor "+EnvCluster+" is set")
	case !c.Cluster.Enabled() && c.Cluster.Name != defaultClusterName:
		refuse(EnvClusterName, EnvCluster+" is not set")
	}
}

// addressLimit returns the name of the first per-address limit that is set, or "".
func (c Config) addressLimit() string {
	switch {
	case c.MaxConnsPerIP > 0:
		return EnvConnsPerIP
	case c.IngestRate > 0:
		return EnvIngestRate
	case c.Sync.RegistrationsPerHour > 0:
		return EnvRegistrationRate
	case c.Sync.PushesPerMinute > 0:
		return EnvPushRate
	case c.Sync.UploadsPerMinute > 0:
		return EnvUploadRate
	case c.Firehose.FramesPerSecond > 0:
		return EnvFrameRate
	case c.AEPWS.EventsPerSecond > 0:
		return EnvAEPWSRate
	}
	return ""
}
