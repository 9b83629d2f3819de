package tick

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// Poll is Every for the few intervals that are far below a second. On Linux it holds a
// descriptor, and wakes far fewer threads of an idle process. Where a call must never be late, use
// Every: if an idle process suddenly uses all its cores, one call can be.
//
// There the runtime waits for its timers in whole milliseconds. So it wakes too early, and then
// too late, and meanwhile its monitor thread spins, because a timer is overdue. A kernel timer
// ends the wait on time, and so also for the runtime's timers that are due at the same tick.
func Poll(ctx context.Context, interval time.Duration, step func()) {
	if followsKernelClock := time.Since(origin) >= 0; followsKernelClock { // a synctest bubble does not
		platform.RunKernelTimer(ctx, Until(interval), interval, step)
	}
	if ctx.Err() == nil {
		Every(interval, ctx.Done(), step)
	}
}
