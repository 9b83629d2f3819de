package relay

import (
	"os"
	"runtime"

	"github.com/sluice-relay/sluice/internal/lib/cgroup"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
)

// cores is how many processors the process may use: GOMAXPROCS before any store
// has raised it. Unlike NumCPU, that obeys a container's CPU limit.
var cores = runtime.GOMAXPROCS(0)

// usableCores returns how many cores the process can keep busy. That is less than cores under a
// fractional or inherited quota, or if GOMAXPROCS was set too high.
func usableCores() float64 {
	return min(float64(cores), float64(runtime.NumCPU()), cgroup.Own().CPUQuota())
}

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
// an event in about 20 ms. It is also how many TLS handshakes may be unfinished (R943). Each loop
// is sure of an equal part of those, and a burst opens the spare loop before the others need more.
const spareShare = 4000

// handshakeBytes is the room for one unfinished TLS handshake: a 4,096th of the 112 MiB that
// looptls allows (R943).
const handshakeBytes = 28 << 10

// fitSpareShare lowers spareShare if a memory limit leaves room for fewer TLS handshakes.
func fitSpareShare(cfg config.Config) int {
	if !cfg.TLS.Enabled() {
		return spareShare
	}
	return int(cfg.Memory.Fit(spareShare*handshakeBytes) / handshakeBytes)
}

// loopPlan says how the event loops use the cores. It is decided once, at the start.
type loopPlan struct {
	loops     int
	spareFrom int  // see netloop.Config.SpareFrom
	ownCores  bool // see fanout.Set.AssumeOwnCore
}

// planLoops plans the loops for procs processors, which can keep usable cores busy (R1902).
//
// A history's writer and follower need a core, and a loop on that core competes with them: on two
// cores, a second loop takes a tenth more CPU time under fan-out, and up to a quarter under streams.
// But an event's latency is the time to write it to all its subscribers, and with 19,000 a second
// loop takes a third or more off that. So that core has a spare loop, for a large audience.
//
// A relay with a default delay does without the spare loop if events would wait all the same:
// under a minimum delay, or if the loops would have no core each.
func planLoops(cfg config.Config, procs int, usable float64) loopPlan {
	// A loop on the only core shares it with everything else that the relay does.
	haveOwnCores := func(loops int) bool { return usable >= float64(max(loops, 2)) }

	plan := loopPlan{loops: boundLoops(procs)}
	committer := committerOf(cfg)
	switch {
	case cfg.Loops > 0:
		plan.loops = cfg.Loops
	case committer == nil:
	case committer.Delays() && (committer.HasMinDelay() || !haveOwnCores(plan.loops)):
		plan.loops = boundLoops(procs - 1)
	default:
		plan.spareFrom = fitSpareShare(cfg) / plan.loops
	}
	plan.ownCores = haveOwnCores(plan.loops)
	return plan
}

func boundLoops(n int) int { return min(max(n, 1), config.MaxLoops) }

// committerOf returns the surface that commits every event to a file, or nil.
func committerOf(cfg config.Config) surface.Committer {
	for _, m := range cfg.Modules {
		c, ok := m.(surface.Committer)
		if ok && cfg.Serves(m.Name()) && c.Commits() {
			return c
		}
	}
	return nil
}
