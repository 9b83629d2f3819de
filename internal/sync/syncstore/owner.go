package syncstore

import (
	"cmp"
	"crypto/subtle"
	"errors"
)

// account is an owner's row.
type account struct {
	hash                               string
	stored                             int64
	created                            string
	closed                             bool
	eventCount, streamCount, blobCount int64
}

const selectOwner = `SELECT auth_hash, stored_bytes, created_at, closed_at IS NOT NULL,
	event_count, stream_count, blob_count FROM owners WHERE owner_id = ?`

func (a *account) fields() []any {
	return []any{&a.hash, &a.stored, &a.created, &a.closed, &a.eventCount, &a.streamCount, &a.blobCount}
}

// check compares the hash in constant time (S12) and then looks at closed, so
// that a stranger does not learn of a close (S15).
func (a *account) check(auth Auth) error {
	if subtle.ConstantTimeCompare([]byte(a.hash), []byte(auth.Hash)) != 1 {
		return cmp.Or(auth.Mismatch, ErrUnauthorized)
	}
	if a.closed {
		return ErrOwnerClosed
	}
	return nil
}

// known reads and checks the owner in the writer's transaction. It returns
// ErrUnknownOwner or an error from check.
func (w *writer) known(auth Auth) (account, error) {
	return view{w.db}.account(auth)
}

// admit is like known, but registers an unknown owner if the owner limit and
// the Registrar allow. Pushes and uploads use it (S13, S14).
func (w *writer) admit(auth Auth) (account, error) {
	a, err := w.known(auth)
	if !errors.Is(err, ErrUnknownOwner) {
		return a, err
	}
	if limit := w.s.cfg.Owners; limit != Unlimited && w.cur.owners >= limit {
		return a, ErrOwnerLimit
	}
	if auth.Registrar != nil {
		if err := auth.Registrar.Register(); err != nil {
			return a, err
		}
	}
	w.cur.owners++
	w.pages += 2
	return account{hash: auth.Hash, created: w.timestamp}, w.db.Exec(
		"INSERT INTO owners (owner_id, auth_hash, created_at) VALUES (?, ?, ?)",
		auth.Owner, auth.Hash, w.timestamp)
}

// checkQuota returns an error if added bytes exceed the owner's or relay's
// quota (S20).
func (w *writer) checkQuota(a *account, added int64) error {
	cfg := &w.s.cfg
	if a.stored+added > cfg.OwnerBytes {
		return ErrQuota
	}
	if cfg.TotalBytes != Unlimited && w.cur.total+added > cfg.TotalBytes {
		return ErrRelayFull
	}
	return nil
}
