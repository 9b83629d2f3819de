package relay

import (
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

// spareShare, divided by the number of loops, is how many connections each other loop must have
// before the loop on a history's core gets any. On two cores that is 2,000, to which one loop writes
// an event in about 20 ms. It is also how many TLS handshakes may be unfinished (R943). The loops
// have equal parts of those, so a burst opens the spare loop before the others have used up theirs.
const spareShare = 4000

// chooseLoops returns the number of loops, and netloop's SpareFrom (R1902).
//
// A history's writer and follower need a core, and a loop on that core competes with them: on two
// cores, a second loop took a tenth more CPU time under teams, and up to a quarter under streams.
// But an event's latency is the time to write it to all its subscribers, and with 19,000 a second
// loop took a third or more off that. So a relay with a default delay, whose operator prefers CPU
// time to latency, leaves that core alone. One without has a spare loop there, for a large audience.
func chooseLoops(cfg config.Config, cores int) (loops, spare int) {
	if cfg.Loops > 0 {
		return cfg.Loops, 0
	}
	for _, m := range cfg.Modules {
		c, ok := m.(surface.Committer)
		switch {
		case !ok || !cfg.Serves(m.Name()) || !c.Commits():
		case c.Delays():
			cores--
		default:
			spare = spareShare / min(max(cores, 1), config.MaxLoops)
		}
	}
	return min(max(cores, 1), config.MaxLoops), spare
}

// makeLoops makes the loops and their workers.
func (r *Relay) makeLoops() error {
	proxies, err := limit.NewProxies(r.cfg.TrustedProxies)
	if err != nil {
		return err
	}
	loops, spare := chooseLoops(r.cfg, cores)
	groups, err := r.makeListenerGroups(loops, proxies)
	if err != nil {
		return err
	}
	r.server, err = netloop.New(netloop.Config{
		Doors:           groups,
		Loops:           loops,
		SpareFrom:       spare,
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
