package store

import (
	"context"

	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// This file runs the reads of summaries that are not in memory in their fleets' turns.

// Recall has the summary of a newly claimed session brought back into memory, so that it
// gets its row. It does not block.
func (s *Store) Recall(f *hub.Fleet, session string) {
	if unsaved, archived := f.Summaries.Locate(session); unsaved == nil && !archived {
		return
	}
	_ = s.inBackground(f.Name, func() {
		s.applied.mu.Lock()
		defer s.applied.mu.Unlock()
		if !s.restoring.Load() {
			s.derived.Recall(f, session)
			f.Summaries.Fit()
		}
	})
}

// TableOf is [derived.State.TableOf]. It blocks.
func (s *Store) TableOf(f *hub.Fleet, session string) (*summary.Table, error) {
	return s.derived.TableOf(f, session)
}

// ReadArchive is [derived.State.ReadArchive] in the turn of a fleet. It blocks.
func (s *Store) ReadArchive(turn string, q derived.ArchiveQuery) (derived.Archived, error) {
	return s.derived.ReadArchive(q, func(step func(context.Context) (bool, error)) error { return s.InSteps(turn, step) })
}
