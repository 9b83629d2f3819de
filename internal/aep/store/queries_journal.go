package store

import (
	"context"
	"runtime/debug"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

func (js journalStore) InSteps(fleet string, step func(context.Context) (bool, error)) error {
	return js.inJobs(fleet, false, step)
}

func (js journalStore) inBackground(fleet string, f func()) error {
	return js.j.Schedule(fleet, func(context.Context) { f() })
}

func (journalStore) Since(millis int64) Period {
	return Period{func(_ uint64, stored int64) bool { return stored >= millis }}
}

func (js journalStore) EventsIn(ctx context.Context, batch uint64, visit func(*history.Record)) error {
	return js.j.EventsIn(ctx, batch, visit)
}

func (js journalStore) StoredEvents(q StoredEvents) (uint64, error) {
	if js.s.shut.Load() {
		return 0, nil
	}
	if q.High > js.Head().Batch {
		if err := js.inJobs(q.Turn, true, func(context.Context) (bool, error) { return false, nil }); err != nil {
			return 0, err
		}
		q.High = min(q.High, js.Head().Batch)
	}
	return js.lookUp(q)
}

// lookUp reads a session's events from the history, the newest batch first. Events can be
// stored out of sequence, so an older batch may have a higher sequence number. lookUp therefore
// stops early only after it has read an event whose sequence is known to be higher than all
// that were stored before it, and q.Enough says that the caller wants nothing lower. rest is
// then that event's batch, and otherwise 0.
func (js journalStore) lookUp(q StoredEvents) (rest uint64, err error) {
	x, ordered := q.Table.ExtentOf(q.Session)
	if x.Forgotten >= max(js.j.First(), 1) {
		ordered = ordered && !js.j.Lists(q.Session, x.Forgotten)
	} else if !ordered {
		return 0, nil
	}
	var scanner aep.Scanner
	var above stream.Sequence // the unread events are below it, unless aboveBatch is 0
	var aboveBatch uint64
	visit := func(r *history.Record) {
		ev, err := entry.ParseRecord(&scanner, r)
		if err != nil || !q.Visit(ev, r.After) {
			return
		}
		if at := summary.PositionOf(ev); ordered && x.InOrder(r.After.Batch) && (aboveBatch == 0 || at.Less(above)) {
			above, aboveBatch = at, r.After.Batch
		}
	}
	lookup := js.j.NewLookup(q.Fleet.Name, q.Session, x.Ranges, q.High)
	err = js.inJobs(q.Turn, false, func(ctx context.Context) (bool, error) {
		more, err := lookup.Step(ctx, visit)
		if more && aboveBatch != 0 && q.Enough(above) {
			more, rest = false, aboveBatch
		}
		return more, err
	})
	return rest, err
}

// inJobs calls step in background jobs of the history until it returns false, and waits for
// that. Each job ends after one time slice, so that other reads get their turn. If barrier is
// set, it first waits until this node has applied every event that any node has acknowledged.
func (js journalStore) inJobs(fleet string, barrier bool, step func(context.Context) (more bool, err error)) (err error) {
	for more := true; more && err == nil; barrier = false {
		done := make(chan error, 1)
		js.job(fleet, barrier, func(ctx context.Context, err error) {
			defer func() {
				if r := recover(); r != nil {
					js.s.hub.Log.Error("panic in a session query", "panic", r, "stack", string(debug.Stack()))
					err = ErrInternal
				}
				done <- err
			}()
			began := time.Now()
			for more && err == nil {
				more, err = step(ctx)
				if time.Since(began) >= share.Slice {
					return
				}
			}
		})
		err = <-done
		more = more && !js.s.shut.Load()
	}
	return err
}
