package syncstore

import (
	"context"
	"errors"
)

// Backup writes a consistent, compact copy of the live database to path, which
// must not exist. The file appears once it is complete and durable. Pushes
// continue meanwhile, but the WAL grows because it cannot restart. A damaged
// database is refused.
//
// A relay started from a copy treats cursors issued after it as stale (S30,
// S33), unless Floor is FloorFixed.
func (s *Store) Backup(path string) error {
	db, err := OpenReadOnly(s.cfg.Path)
	if err != nil {
		return err
	}
	_, err = db.Backup(context.Background(), path)
	return errors.Join(err, db.Close())
}
