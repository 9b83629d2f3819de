package keeper

// SetLimits replaces the limits of a Keeper that is idle.
func (k *Keeper) SetLimits(live int, cfg Config) {
	k.maxLive = live
	k.cfg = cfg
}

// IsIdle reports whether the Keeper has no question, timer or goroutine for its upkeep.
func (k *Keeper) IsIdle() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.live)+len(k.fleets)+k.workers == 0 && k.sweeper == nil && !k.doesChores
}

const MaxFleetCalls = maxFleetCalls
