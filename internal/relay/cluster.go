package relay

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
)

const (
	// joinRetry is the pause between attempts to reach NATS at the start.
	joinRetry = 500 * time.Millisecond
	// joinReminder is how often that wait is logged.
	joinReminder = 10 * time.Second
)

var errJoining = errors.New("waiting for NATS (SLUICE_CLUSTER)")

// joinCluster opens the cluster's log. It waits for NATS until ctx ends, because
// after a power cut the machines start in any order.
func (r *Relay) joinCluster(ctx context.Context) (*historyParts, error) {
	var warned time.Time
	for {
		log, err := cluster.Open(ctx, r.clusterConfig())
		switch {
		case err == nil:
			r.surface.Join(log.Nodes())
			r.log.Info("joined the cluster", "name", r.cfg.Cluster.Name, "servers", strings.Join(r.cfg.Cluster.Servers, ","))
			return &historyParts{log: log, cluster: log}, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !errors.Is(err, cluster.ErrUnavailable):
			return nil, err
		case time.Since(warned) >= joinReminder:
			r.log.Warn("waiting for NATS before serving", "error", err)
			warned = time.Now()
		}
		select {
		case <-time.After(joinRetry):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (r *Relay) clusterConfig() cluster.Config {
	c, h := &r.cfg.Cluster, &r.cfg.History
	return cluster.Config{
		URL: strings.Join(c.Servers, ","), Name: c.Name, Replicas: c.Replicas,
		User: c.User, Password: c.Password.Reveal(), Token: c.Token.Reveal(), CredentialsFile: c.CredsFile,
		CAFile: c.CAFile, CertFile: c.CertFile, KeyFile: c.KeyFile,
		MaxBytes: h.MaxBytes, MaxAge: h.MaxAge, Sync: h.Sync,
		Version: r.version, Logger: r.log,
	}
}

// nodes returns the node list, or nil if the relay has not joined a cluster.
func (r *Relay) nodes() *cluster.Nodes {
	if h := r.history.Load(); h != nil && h.cluster != nil {
		return h.cluster.Nodes()
	}
	return nil
}

// clusterStats returns nil outside a cluster.
func (r *Relay) clusterStats() *admin.ClusterStats {
	nodes := r.nodes()
	if nodes == nil {
		return nil
	}
	s := &admin.ClusterStats{Silence: min(nodes.Silence(), time.Since(r.started))}
	for _, n := range nodes.List() {
		s.Nodes = append(s.Nodes, admin.Node(n))
	}
	return s
}
