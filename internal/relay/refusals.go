package relay

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// setCapRefusals sets what clients are told at the connection caps. cfg is the
// workers' configuration, which must not change afterwards.
func (r *Relay) setCapRefusals(cfg *serve.Config) {
	cfg.GateLimit = fmt.Sprintf("the limit is %d (SLUICE_MAX_CONNS_PER_IP)", r.cfg.MaxConnsPerIP)

	limits, setting := r.server.Limits(), "SLUICE_MAX_CONNS"
	if r.cfg.MaxConns == 0 {
		setting += ", derived from ulimit -n"
	}
	r.host.Auth.SetCapacity(func() auth.Capacity {
		return auth.Capacity{Open: int(r.server.Conns()), Limit: limits.Conns, Setting: setting}
	})
	full := fmt.Sprintf("too many connections: the limit is %d (%s)", limits.Conns, setting)
	noFiles := fmt.Sprintf("too many open files: the limit is %d (ulimit -n)", limits.Descriptors)
	noMemory := fmt.Sprintf("memory is short: the limit is %d bytes (%s, or the container's)", r.cfg.Memory.Limit, config.EnvMemory)
	r.server.SetRefusal(func(input []byte, atCap bool) []byte {
		reason := noFiles
		switch {
		case atCap && r.memory.guard.Shortages() > 0 && r.server.Conns() < int64(limits.Conns):
			reason = noMemory // the shortage may have ended while the request was awaited
		case atCap:
			reason = full
		}
		r.monitor.OverCap.Add("connection limit", serve.Example{At: time.Now(), Detail: reason})
		return cfg.Unavailable(input, reason)
	})
}
