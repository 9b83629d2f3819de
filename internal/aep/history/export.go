package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// exportBytes is how many packed bytes Export reads at a time.
const exportBytes = 1 << 20

// Source is the part of a Log that only reads.
type Source interface {
	State(ctx context.Context) (State, error)
	Read(ctx context.Context, from, to uint64, maxBytes int) (Slice, error)
	Close() error
}

// FleetSource is a Source that knows whose events a batch has without unpacking it.
type FleetSource interface {
	// ReadFleets is Read, but may leave out the batches that have only events of other fleets, also
	// damaged ones. It may then return none.
	ReadFleets(ctx context.Context, fleets []string, from, to uint64, maxBytes int) (Slice, error)
}

// readFunc is Source.Read.
type readFunc func(ctx context.Context, from, to uint64, maxBytes int) (Slice, error)

// readOfFleets returns the log's cheapest way to read all markers, and the events of some fleets.
func readOfFleets(log Source, fleets []string) readFunc {
	source, ok := log.(FleetSource)
	if !ok {
		return log.Read
	}
	return func(ctx context.Context, from, to uint64, maxBytes int) (Slice, error) {
		return source.ReadFleets(ctx, fleets, from, to, maxBytes)
	}
}

// Selection says which events Export takes. A zero field selects all.
type Selection struct {
	Fleets, Sessions []string
	Since, Until     time.Time // of storing; Until is excluded
}

func (s *Selection) hasSession(r *Record) bool {
	return (len(s.Fleets) == 0 || slices.Contains(s.Fleets, r.Fleet)) && (len(s.Sessions) == 0 || slices.Contains(s.Sessions, r.Session))
}

func (s *Selection) hasTime(millis int64) bool {
	return (s.Since.IsZero() || millis >= s.Since.UnixMilli()) && (s.Until.IsZero() || millis < s.Until.UnixMilli())
}

// remove takes the names of an event's fleet and session out of the selection.
func (s *Selection) remove(r *Record) {
	s.Fleets = slices.DeleteFunc(s.Fleets, func(name string) bool { return name == r.Fleet })
	s.Sessions = slices.DeleteFunc(s.Sessions, func(name string) bool { return name == r.Session })
}

// Export calls event with the selected events that the log holds now, in its
// order and without those of deleted sessions and erased fleets (R850). It calls gap with the number
// of each batch at which events may be missing. The record is borrowed until return.
// unknown has the selected fleets and sessions of which the log has no event at any time.
func Export(ctx context.Context, log Source, sel Selection, event func(*Record) error, gap func(why Gap, batch uint64)) (unknown Selection, err error) {
	state, err := log.State(ctx)
	if err != nil {
		return Selection{}, err
	}
	// A marker follows what it hides, so the markers need a pass of their own.
	deleted := map[sessionKey]Cursor{}
	erased := Erasures{}
	err = scan(ctx, readOfFleets(log, nil), state, nil, nil, func(Gap, uint64) {}, func(r *Record) error {
		if r.Kind == KindErase {
			erased[r.Fleet] = FileErasure(r.After.Batch, r.After.Time)
		}
		if r.Kind == KindDelete && sel.hasSession(r) {
			deleted[sessionKey{r.Fleet, r.Session}] = r.After
		}
		return nil
	})
	if err != nil {
		return Selection{}, err
	}
	unknown.Fleets = slices.Compact(slices.Sorted(slices.Values(sel.Fleets)))
	unknown.Sessions = slices.Compact(slices.Sorted(slices.Values(sel.Sessions)))
	read := log.Read
	if len(sel.Fleets) > 0 && len(sel.Sessions) == 0 { // a session is known if any fleet has it
		read = readOfFleets(log, sel.Fleets)
	}
	err = scan(ctx, read, state, sel.Fleets, erased, gap, func(r *Record) error {
		isRemoved := erased.Hide(r) || r.After.Before(deleted[sessionKey{r.Fleet, r.Session}])
		if r.Kind != KindEvent || isRemoved {
			return nil
		}
		unknown.remove(r)
		if !sel.hasSession(r) || !sel.hasTime(r.After.Time) {
			return nil
		}
		return event(r)
	})
	if err != nil {
		return Selection{}, err
	}
	return unknown, nil
}

// scan visits the records of a log in this state, each with its place set. If retention removes
// batches before scan reaches them, it calls gap, unless they held only other fleets' events or
// erased ones. An empty fleets means all fleets.
func scan(ctx context.Context, read readFunc, state State, fleets []string, erased Erasures, gap func(Gap, uint64), visit func(*Record) error) error {
	var u unpacker
	for next := max(state.First, 1); next <= state.Last && ctx.Err() == nil; {
		slice, err := readPastDamage(ctx, read, next, state.Last, state.First, exportBytes)
		if err != nil {
			return err
		}
		hasHole := slice.Drops == nil || uint64(len(slice.Batches)) < slice.Next-next
		if hasHole && slice.Drops.after(state.Drops).latestOf(slice.First, fleets, 0, erased) >= next {
			gap(Trimmed, next)
		}
		for _, b := range slice.Batches {
			records, err := u.unpack(b.Parts)
			switch {
			case b.IsLoss():
				gap(Restored, b.Number)
			case errors.Is(err, ErrDamaged):
				gap(Damaged, b.Number)
			case err != nil:
				return fmt.Errorf("batch %d: %w", b.Number, err)
			}
			place(records, Cursor{}, endOf(Cursor{}, b.Number, b.Parts))
			for i := range records {
				if err := visit(&records[i]); err != nil {
					return err
				}
			}
		}
		next = slice.Next
	}
	return ctx.Err()
}
