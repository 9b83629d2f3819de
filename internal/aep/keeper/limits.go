package keeper

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// The settings of a Config.
const (
	EnvBudget    = "SLUICE_QUESTIONS"
	EnvRetention = "SLUICE_QUESTIONS_AGE"
)

const (
	maxLive = 10_000 // of a fleet, as many as have rows

	// The calls that read or write the store at once, each on a goroutine.
	maxFleetCalls = 512
	maxCalls      = 4096

	chargesFor = time.Second
)

// TooManyCalls is the reason for a refusal after [Keeper.Go].
const TooManyCalls = "too many requests for kept questions are waiting for the history (fixed limit)"

// counts is what a fleet uses on this node.
type counts struct {
	open, answered int
	opening        int // new keys that are admitted, and may not be in the index yet
	calls          int
}

func (c *counts) add(s State, n int) {
	switch s {
	case Open:
		c.open += n
	case Answered:
		c.answered += n
	}
}

// countLocked changes a fleet's counts, and forgets a fleet that uses nothing.
func (k *Keeper) countLocked(fleet string, change func(*counts)) {
	c := k.fleets[fleet]
	change(&c)
	if c == (counts{}) {
		delete(k.fleets, fleet)
	} else {
		k.fleets[fleet] = c
	}
}

// Go runs work on a goroutine of its own, with a context that ends in time. It returns false, and
// runs nothing, if the fleet or the relay has too many such calls.
func (k *Keeper) Go(fleet string, work func(context.Context)) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.calls >= maxCalls || k.fleets[fleet].calls >= maxFleetCalls {
		return false
	}
	k.countCallsLocked(fleet, 1)
	go func() {
		ctx, cancel := k.context()
		defer cancel()
		work(ctx)
		k.mu.Lock()
		defer k.mu.Unlock()
		k.countCallsLocked(fleet, -1)
	}()
	return true
}

func (k *Keeper) countCallsLocked(fleet string, n int) {
	k.calls += n
	k.countLocked(fleet, func(c *counts) { c.calls += n })
}

// beginOpening fails if there is no room for a new key of a size (KEEPER-5). After a success,
// the caller must call endOpening.
func (k *Keeper) beginOpening(ctx context.Context, f *hub.Fleet, bytes int64) error {
	if err := k.awaitIndex(ctx); err != nil {
		return err
	}
	k.mu.Lock()
	c := k.fleets[f.Name]
	isFull := c.open+c.answered+c.opening >= k.maxLive
	k.countLocked(f.Name, func(c *counts) { c.opening++ })
	k.mu.Unlock()
	var err error
	if isFull {
		k.refusedKeys.Add(1)
		err = refuse(ErrConflict, "the fleet has %d live kept questions (fixed limit); answer or withdraw some", k.maxLive)
	} else {
		err = k.charge(ctx, f.Name, bytes)
	}
	if err != nil {
		k.endOpening(f)
	}
	return err
}

func (k *Keeper) endOpening(f *hub.Fleet) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.countLocked(f.Name, func(c *counts) { c.opening-- })
}

// awaitIndex returns nil once the index has all live questions.
func (k *Keeper) awaitIndex(ctx context.Context) error {
	k.mu.Lock()
	loaded := k.loaded
	k.mu.Unlock()
	select {
	case <-loaded:
	case <-ctx.Done():
		return errRestoring
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.failure
}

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
