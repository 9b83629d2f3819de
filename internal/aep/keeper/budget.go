package keeper

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

const chargesFor = time.Second

// ledger has the store's charges of a recent time, plus the keys that this node has admitted since.
type ledger struct {
	mu chanlock.Mutex // held while the store is read
	// Guarded by mu.
	byFleet map[string]int64
	total   int64
	readAt  time.Time
}

// charge counts a new key, if the budget has room. Once that is spent, a fleet may still fill its
// equal share. Nothing can be dropped to make up for that, so twice the budget is the limit for all.
func (k *Keeper) charge(ctx context.Context, fleet string, bytes int64) error {
	l := &k.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := k.readChargesLocked(ctx); err != nil {
		return err
	}
	used, isKnown := l.byFleet[fleet]
	fleets := int64(len(l.byFleet))
	if !isKnown {
		fleets++
	}
	budget := k.cfg.BudgetBytes
	excess := l.total + bytes - budget
	if excess > budget || (excess > 0 && used+bytes > budget/fleets) {
		k.refusedKeys.Add(1)
		err := refuse(ErrConflict, "the records of kept questions fill their budget of %s (%s), so the relay takes no new key", units.FormatSize(budget), EnvBudget)
		k.warn("refusing a new kept question", err)
		return err
	}
	l.byFleet[fleet] += bytes
	l.total += bytes
	k.usedBytes.Store(l.total)
	return nil
}

// measure brings Stats.UsedBytes up to date.
func (k *Keeper) measure(ctx context.Context) error {
	k.ledger.mu.Lock()
	defer k.ledger.mu.Unlock()
	return k.readChargesLocked(ctx)
}

func (k *Keeper) readChargesLocked(ctx context.Context) error {
	l := &k.ledger
	if time.Since(l.readAt) < chargesFor {
		return nil
	}
	stored, err := k.records.Charges(ctx)
	if err != nil {
		return err
	}
	l.byFleet = make(map[string]int64, len(stored))
	l.total = 0
	l.readAt = time.Now()
	for fleet, bytes := range stored {
		l.byFleet[fleet] = bytes
		l.total += bytes
	}
	k.usedBytes.Store(l.total)
	return nil
}
