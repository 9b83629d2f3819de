package follow

import (
	"cmp"
	"context"
	"errors"
)

// errFound ends a request at the event that it looks for.
var errFound = errors.New("found")

// convert replaces the positions with a cursor (R872).
func (f *follower) convert(ctx context.Context) error {
	r := &request{cursor: cmp.Or(f.cursor, cursorStart)}
	var err error
	if f.cursor == "" && !f.o.All {
		r, err = f.afterThePast(ctx)
	}
	if err != nil {
		return err
	}
	r.covered = f.cover()
	err = f.read(ctx, r)
	if err == nil {
		f.positions = positions{}
		f.byPosition = false
		f.dirty = true
	}
	return err
}

// afterThePast returns the start for a reader that never asked for the past: the
// earliest position in the log, or else f.alive (R1553).
func (f *follower) afterThePast(ctx context.Context) (*request, error) {
	if len(f.positions.of) == 0 {
		return &request{since: ageOf(f.alive)}, nil
	}
	var first event // of those at or after their position
	var upTo point
	search := &request{cursor: cursorStart, covered: f.cover()}
	found, err := f.find(ctx, search, func(e event) bool {
		var named bool
		first = e
		upTo, named = search.covered.positionOf(e.key)
		return named && e.sequenced && e.at.compare(upTo) >= 0
	})
	if err != nil || !found {
		return &request{since: ageOf(f.alive)}, err
	}
	atFirst := &request{cursor: cmp.Or(search.reached, cursorStart)}
	if first.at == upTo {
		return atFirst, nil
	}
	// The position's own event is gone, and the next may have come long after it.
	// Cursors cannot be compared, so ask whether it was stored since f.alive.
	found, err = f.find(ctx, &request{since: ageOf(f.alive)}, func(e event) bool { return e.id == first.id })
	if found {
		return &request{since: ageOf(f.alive)}, nil
	}
	return atFirst, err
}

// find reads r without delivering anything, and reports whether an event matches.
// r.reached is then the cursor before that event, or "" if it came first.
func (f *follower) find(ctx context.Context, r *request, match func(event) bool) (bool, error) {
	r.muted = true
	r.until = match
	err := f.read(ctx, r)
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}
