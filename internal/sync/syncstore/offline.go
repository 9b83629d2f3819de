package syncstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// CompactOffline compacts a stopped relay's database (S37). If ctx ends, it
// stops after the current slice and keeps its progress. Errors: ErrInUse,
// ErrOlderSchema and those of OpenReadOnly.
//
// Beside a running relay it would do the data no harm: each slice compares rows
// inside its own transaction, and either process notices what the other wrote.
// But it would starve a relay that does not use the turnstile, and a running
// relay can compact by itself.
func CompactOffline(ctx context.Context, path string) (Reclaimed, error) {
	i, err := OpenReadOnly(path)
	if err != nil {
		return Reclaimed{}, err
	}
	if err := errors.Join(i.current(), i.Close()); err != nil {
		return Reclaimed{}, err
	}
	if err := sqldb.Unused(i.path); errors.Is(err, ErrInUse) {
		return Reclaimed{}, err
	} else if err != nil {
		return Reclaimed{}, fmt.Errorf("store: compacting %s: %w: the file and its directory must be writable", i.path, err)
	}
	s, err := Open(Config{Path: i.path, CompactionInterval: -1})
	if err != nil {
		return Reclaimed{}, err
	}
	done := make(chan reply[Reclaimed], 1)
	s.CompactAllAsync(func(r Reclaimed, err error) { done <- reply[Reclaimed]{r, err} })
	select {
	case r := <-done:
		return r.value, errors.Join(r.err, s.Close())
	case <-ctx.Done():
		return Reclaimed{}, cmp.Or(s.Close(), ctx.Err())
	}
}
