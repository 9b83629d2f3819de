package doctor

import (
	"context"
	"fmt"
	"math"
)

// checkBacklog warns if an accept queue has overflowed (R1920).
func (d *doctor) checkBacklog(context.Context) finding {
	dropped, counted := d.metrics["sluice_accept_overflows_total"]
	switch {
	case d.metrics == nil:
		return skip(needsMetrics)
	case !counted:
		return skip("this relay does not count overflows of its accept queue")
	case dropped > 0:
		return warn(fmt.Sprintf("the accept queue overflowed; packets of new connections dropped: %.0f", dropped),
			"those clients waited a second or more: raise net.core.somaxconn, and Backlog of a socket unit, then restart the relay (docs/reference/operations.md, The kernel)")
	}
	return ok("no overflow of the accept queue was seen")
}

// checkDrain warns if a shutdown would not close all connections in time (R1921).
func (d *doctor) checkDrain(context.Context) finding {
	needed, known := d.metrics["sluice_drain_needed_seconds"]
	switch {
	case d.metrics == nil:
		return skip(needsMetrics)
	case !known:
		return skip("this relay does not estimate its shutdown")
	}
	window, conns := d.metrics["sluice_drain_seconds"], d.metrics["sluice_connections"]
	if needed > window {
		return warn(fmt.Sprintf("SLUICE_DRAIN=%gs is too short to close %.0f connections", window, conns),
			fmt.Sprintf("a shutdown may cut the rest without a close frame: set SLUICE_DRAIN=%.0fs or more, and raise the service manager's timeout as much", math.Ceil(needed)))
	}
	return ok("SLUICE_DRAIN=%gs is enough for the open connections", window)
}
