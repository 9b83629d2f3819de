package relay

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
)

// cores is how many processors the process may use: GOMAXPROCS before any store
// has raised it. Unlike NumCPU, that obeys a container's CPU limit.
var cores = runtime.GOMAXPROCS(0)

// storeProcessors is added to GOMAXPROCS once there is a store. Its writer and
// a reader run for milliseconds at a time, so a runnable loop would wait for
// the Go scheduler's 10 ms slice. With spare processors the kernel schedules
// them instead. Yielding between rows helped as much, but halved the pushes.
const storeProcessors = 2

// raiseMaxProcs raises GOMAXPROCS for work beside the loops, unless the
// environment sets it. A relay without such work does not call it.
func raiseMaxProcs() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), cores+storeProcessors))
	}
}

// defaultLoops leaves a core to a history's writer and follower (R1902). On two cores a second
// loop would compete with them, and build every batch again.
func defaultLoops(cfg config.Config, cores int) int {
	for _, m := range cfg.Modules {
		if c, ok := m.(surface.Committer); ok && cfg.Serves(m.Name()) && c.Commits() {
			cores--
		}
	}
	return min(max(cores, 1), config.MaxLoops)
}

// makeLoops makes the loops and their workers.
func (r *Relay) makeLoops() error {
	proxies, err := limit.NewProxies(r.cfg.TrustedProxies)
	if err != nil {
		return err
	}
	loops := cmp.Or(r.cfg.Loops, defaultLoops(r.cfg, cores))
	groups, err := r.makeListenerGroups(loops, proxies)
	if err != nil {
		return err
	}
	r.server, err = netloop.New(netloop.Config{
		Doors:           groups,
		Loops:           loops,
		MaxConns:        r.cfg.MaxConns,
		SendBufferBytes: r.cfg.SendBufferBytes,
		TuneWindows:     !r.cfg.OwnSendBuffer,
		Windows:         r.newWindowBudget(),
		Log:             r.log,
	}, loop.SystemClock{}, r.accept)
	if err != nil {
		r.layers.close()
	}
	if errors.Is(err, netloop.ErrMaxConns) {
		return fmt.Errorf("%w: lower %s or raise the limit (ulimit -n)", err, config.EnvMaxConns)
	}
	if err != nil {
		return err
	}
	r.makeWorkers(newAddressLimiter(proxies, limit.NewAddresses(r.cfg.MaxConnsPerIP)))
	return nil
}

func (r *Relay) makeWorkers(limiter serve.AddressLimiter) {
	h := &r.host
	h.Jobs = loop.NewJobs(jobWorkers, jobWaiting)
	shared := serve.Config{
		Handler:      &r.routes,
		Route:        r.routes.counter,
		Refusals:     r.refusals,
		Busy:         r.busy,
		Budget:       r.budget,
		Jobs:         h.Jobs,
		Log:          r.log,
		Gate:         limiter,
		IdleTimeout:  r.cfg.IdleTimeout,
		AccessLog:    r.cfg.AccessLog,
		LogPath:      r.logPath,
		DecodeBodies: true,
		Compress:     r.cfg.Compress,
	}
	r.setCapRefusals(&shared)
	for _, l := range r.server.Loops() {
		l.OnPanic(r.logPanic)
		set := fanout.NewSet(l, h.Events, h.Buffers, fanout.Limits{StallAfter: surface.StallAfter})
		h.Workers = append(h.Workers, serve.NewWorker(shared, l, set))
	}
}

// logPanic logs a panic that a loop recovered. It omits the input, which may
// contain a token (R15).
func (r *Relay) logPanic(loopID int, value any) {
	r.log.Error("panic contained, its connection is closed", "loop", loopID, "panic", fmt.Sprint(value), "stack", string(debug.Stack()))
}

func (r *Relay) accept(l *loop.Loop, t loop.Transport) loop.Handler {
	return r.host.Workers[l.ID].Accept(t)
}
