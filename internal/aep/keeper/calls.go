package keeper

import "context"

// The calls that read or write the store at once, each on a goroutine.
const (
	maxFleetCalls = 512
	maxCalls      = 4096
)

// TooManyCalls is the reason for a refusal after [Keeper.Go].
const TooManyCalls = "too many requests for kept questions are waiting for the history (fixed limit)"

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
