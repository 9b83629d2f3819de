package keeper

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

var errRestoring = errors.New(store.RestoringReason)

// decision may change a record, whose State is "" if the key is unknown. It may be called again
// with a newer one. With an error, it must change nothing.
type decision func(r *Record, now time.Time) (changed bool, _ error)

// change decides on a record, and swaps it (KEEPER-1). It returns a record that has been read from
// the store or written to it, and whether that is the caller's change, whose events it must then
// publish. After an error, the change may have happened, and the caller's retry finds out.
func (k *Keeper) change(ctx context.Context, f *hub.Fleet, id string, decide decision) (_ *Record, changed bool, err error) {
	// A swap shows whether a guess was right. Only a read can show that nothing is to change.
	for r := k.guess(f, id); ctx.Err() == nil; r = nil {
		isGuess := r != nil
		if !isGuess {
			if r, err = k.read(ctx, f, id); err != nil {
				return nil, false, err
			}
		}
		now := time.Now()
		hasLapsed := k.lapse(r, now)
		if !hasLapsed {
			switch changed, err := decide(r, now); {
			case changed:
			case isGuess:
				continue
			default:
				return r, false, err
			}
		}
		k.addProgress(r)
		err = k.write(ctx, f, r)
		if errors.Is(err, history.ErrBehind) {
			continue
		}
		if err != nil {
			return nil, false, err
		}
		if !hasLapsed {
			return r, true, nil
		}
		k.publishSoon(r)
	}
	return nil, false, ctx.Err()
}

// guess returns a copy of a record that has just changed, or nil. The store may have a later one.
func (k *Keeper) guess(f *hub.Fleet, id string) *Record {
	if f.Erased() || k.store.Restoring() {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	q := k.live[id]
	if q == nil || q.fleet != f || q.recent == nil || q.recent.revision != q.revision {
		return nil
	}
	return q.recent.clone()
}

// read returns a record without a State for an unknown key, and for one of an erased fleet.
func (k *Keeper) read(ctx context.Context, f *hub.Fleet, id string) (*Record, error) {
	era := k.eraOf(f.Name)
	s, err := k.records.Get(ctx, f.Name, id)
	switch {
	case err != nil:
		return nil, err
	case f.Erased(): // so era may be that of the name's next fleet
		return nil, store.ErrErased
	case k.store.Restoring(): // the boot ID and the deletions are not known
		return nil, errRestoring
	case s.Revision == 0 || s.Era < era:
		return &Record{revision: s.Revision, era: era}, nil
	}
	r, err := Decode(s)
	if err == nil {
		k.index(r)
	}
	return r, err
}

func (k *Keeper) write(ctx context.Context, f *hub.Fleet, r *Record) error {
	s, err := r.stored(r.Expires.Add(k.cfg.Retention))
	if err != nil {
		return err
	}
	if r.revision, err = k.records.Swap(ctx, s); err != nil {
		return err
	}
	f.NoteUse()
	k.index(r)
	return nil
}

// lapse applies what has happened to a record without a call, and reports whether anything has.
func (k *Keeper) lapse(r *Record, now time.Time) bool {
	switch {
	case r.State == "":
		return false
	case r.isLive() && r.Boot != k.store.Boot(): // the answer may have been taken since the backup
		r.end(Void, now)
	case r.isLive() && !now.Before(r.Expires):
		r.end(Expired, now)
	case !r.Deleted && k.hasMarker(r):
		r.blank(now)
	default:
		return false
	}
	return true
}
