package aep

import (
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// ClusterConfig reads a relay's settings of NATS, for a command that reads the
// stream. The URL is empty if they name no cluster.
func ClusterConfig(lookup func(string) (string, bool)) (cluster.Config, error) {
	r, s := running{cfg: new(Module), host: new(surface.Host)}, settings.Set{Lookup: lookup}
	r.cfg.Cluster.declare(&s)
	return r.clusterConfig(), s.Err
}
