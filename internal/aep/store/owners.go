package store

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// ownersPerTurn is how many owners one job reads from disk before other fleets get their turn.
const ownersPerTurn = 256

// OwnersToLoad returns the sessions whose owners must be read from disk before the events can
// be admitted. The access checks need each session's owner, which is in the session's summary.
// But a summary that has left memory is only in the catalog, the checkpoint's file of session
// summaries (R1716). The result is nearly always empty.
func OwnersToLoad(f *hub.Fleet, events ...*aep.Event) (names []string) {
	if !f.HasOwners() {
		return nil
	}
	var last string
	for _, ev := range events {
		if ev.Session() != last {
			last = ev.Session()
			names = f.Summaries.OwnersToLoad(names, last)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// LoadOwners reads the owners of the named sessions from the catalog (the session summaries on
// disk), in the background and taking turns with other fleets' reads. It does not block. It
// calls done on another goroutine, never directly.
func (s *Store) LoadOwners(f *hub.Fleet, names []string, done func(error)) {
	var step func()
	next := func() {
		if err := s.inBackground(f.Name, step); err != nil {
			go done(err)
		}
	}
	step = func() {
		some := names[:min(len(names), ownersPerTurn)]
		names = names[len(some):]
		for _, name := range some {
			s.loadOwner(f, name)
		}
		if len(names) > 0 {
			next()
		} else {
			done(nil)
		}
	}
	next()
}

func (s *Store) loadOwner(f *hub.Fleet, name string) {
	s.applied.mu.Lock()
	defer s.applied.mu.Unlock()
	s.derived.LoadOwner(f, name)
}
