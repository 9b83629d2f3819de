package keeper

import "context"

const maxLive = 10_000 // of a fleet, as many as have rows

// counts is what a fleet uses on this node.
type counts struct {
	open, answered int
	calls          int
}

// newKey is a key that is admitted, and may not be in the index yet.
type newKey struct{ fleet, id string }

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

// beginOpening fails if there is no room for a new key of a size (KEEPER-5). After a success,
// the caller must call endOpening.
func (k *Keeper) beginOpening(ctx context.Context, key newKey, bytes int64) error {
	if err := k.awaitIndex(ctx); err != nil {
		return err
	}
	k.mu.Lock()
	isFull := k.isFullLocked(key)
	if !isFull {
		k.opening[key]++
	}
	k.mu.Unlock()
	if isFull {
		k.refusedKeys.Add(1)
		return refuse(ErrConflict, "the fleet has %d live kept questions (fixed limit); answer or withdraw some", k.maxLive)
	}
	err := k.charge(ctx, key.fleet, bytes)
	if err != nil {
		k.endOpening(key)
	}
	return err
}

// isFullLocked reports whether other keys have all places of a key's fleet.
func (k *Keeper) isFullLocked(key newKey) bool {
	c := k.fleets[key.fleet]
	room := k.maxLive - c.open - c.answered
	if room > len(k.opening) || k.isCountedLocked(key) {
		return false
	}
	for other := range k.opening {
		if other.fleet == key.fleet && other != key && !k.isCountedLocked(other) {
			room--
		}
	}
	return room <= 0
}

func (k *Keeper) isCountedLocked(key newKey) bool {
	q := k.live[key.id]
	return q != nil && (q.state == Open || q.state == Answered)
}

func (k *Keeper) endOpening(key newKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.opening[key]--
	if k.opening[key] == 0 {
		delete(k.opening, key)
	}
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
