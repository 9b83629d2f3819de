package relay

import (
	"errors"
	"time"
)

const (
	// readyTurn is how long a loop may not have turned in a ready relay;
	// beatInterval is how often loops are rung for that.
	readyTurn    = time.Second
	beatInterval = 200 * time.Millisecond
)

var (
	errDraining = errors.New("draining")
	errIngest   = errors.New("ingest has no room: a loop is behind")
	errBudget   = errors.New("ingest has no memory left for bodies")
	errLoop     = errors.New("a loop does not turn")
)

// Ready implements admin.Source.
func (r *Relay) Ready() error {
	switch {
	case r.draining.Load():
		return errDraining
	case !r.surface.Ready():
		return errIngest
	case r.budget.UsedBytes() >= heldBytes:
		return errBudget
	}
	for _, w := range r.workers {
		if last := w.Loop().LastTurn(); !last.IsZero() && time.Since(last) > readyTurn {
			return errLoop
		}
	}
	return nil
}
