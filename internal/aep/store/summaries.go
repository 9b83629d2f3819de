package store

import (
	"context"

	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// This file reads session summaries that are not in memory. The reads of different fleets take
// turns.

// LoadSummary loads the summary of a newly claimed session back into memory, in the
// background, so that the session appears in watched lists. It does not block.
func (s *Store) LoadSummary(f *hub.Fleet, session string) {
	if unsaved, cataloged := f.Summaries.Locate(session); unsaved == nil && !cataloged {
		return
	}
	_ = s.inBackground(f.Name, func() {
		s.applied.mu.Lock()
		defer s.applied.mu.Unlock()
		if !s.restoring.Load() {
			s.derived.LoadSummary(f, session)
			f.Summaries.Fit()
		}
	})
}

// TableOf is [derived.State.TableOf]. It blocks.
func (s *Store) TableOf(f *hub.Fleet, session string) (*summary.Table, error) {
	return s.derived.TableOf(f, session)
}

// ReadCatalog runs [derived.State.ReadCatalog] as background work of the fleet named turn. It
// blocks.
func (s *Store) ReadCatalog(turn string, q derived.CatalogQuery) (derived.Cataloged, error) {
	return s.derived.ReadCatalog(q, func(step func(context.Context) (bool, error)) error { return s.InSteps(turn, step) })
}

// FindCataloged calls done with the fleets whose catalog on disk has a summary of the session.
// The search runs in the background, where fleets take turns, and the parameter turn names the
// fleet whose turn it uses. If FindCataloged returns an error, done is not called.
func (s *Store) FindCataloged(turn string, fleets []*hub.Fleet, session string, done func([]*hub.Fleet)) error {
	return s.inBackground(turn, func() {
		var found []*hub.Fleet
		for _, f := range fleets {
			if s.derived.IsCataloged(f, session) {
				found = append(found, f)
			}
		}
		done(found)
	})
}
