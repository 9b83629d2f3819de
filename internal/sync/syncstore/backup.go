package syncstore

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Backup writes a consistent, compact copy of the live database to path, which
// must not exist. The file appears once it is complete and durable. Pushes
// continue meanwhile, but the WAL grows because it cannot restart.
//
// A relay started from a copy treats cursors issued after it as stale (S30,
// S33), unless Floor is FloorFixed.
func (s *Store) Backup(path string) error {
	db, err := sqldb.Open(sqldb.Source(s.cfg.Path, s.cfg.BusyTimeout))
	if err != nil {
		return err
	}
	return errors.Join(db.CopyTo(context.Background(), path, filepath.Dir(s.cfg.Path), func() error { return nil }), db.Close())
}
