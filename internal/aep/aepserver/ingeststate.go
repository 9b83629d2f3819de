package aepserver

import "github.com/sluice-relay/sluice/internal/aep/store"

// IngestState describes the commits of the history. It is meaningful only with one.
func (s *Surface) IngestState() store.IngestState { return s.store.IngestState() }
