package keeper

import (
	"context"

	"github.com/sluice-relay/sluice/internal/aep/hub"
)

const maxLive = 10_000 // of a fleet, as many as have rows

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
