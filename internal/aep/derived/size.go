package derived

import (
	"context"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// WarnOfStoredTotals warns if the totals that a log has stored exceed their part of the memory
// limit (R4482). Call it before the journal starts: loading them may get the relay killed, and the
// operator must then find the reason in the log.
func WarnOfStoredTotals(ctx context.Context, h *hub.Hub, log history.Log) {
	sizer, ok := log.(history.UsageSizer)
	if !ok || !h.Memory.Limited() || !h.Usage.AreKept() {
		return
	}
	size, err := sizer.UsageSize(ctx, h.Usage.FirstDay().String())
	if err == nil { // otherwise the load reports it
		h.WarnOfTotals(usage.ChargeFor(size))
	}
}

// warnOfChain is WarnOfStoredTotals for a cluster without a bucket. Only reading its checkpoint
// tells how much of that is totals, but they are not decoded yet.
func (d *State) warnOfChain(start history.Start) {
	if start.Bucket == nil && start.Usage == nil && d.hub.Memory.Limited() {
		d.hub.WarnOfTotals(usage.ChargeFor(d.hub.Usage.SizeOf(start.Items)))
	}
}
