package syncstore

import (
	"database/sql"
	"errors"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// The readers' statements. The page reads envelopes as bytes: the driver would
// make a string of them first.
const (
	selectEpoch = `SELECT coalesce((SELECT last FROM seq_epochs WHERE start <= ? ORDER BY start DESC LIMIT 1), 0)`
	selectPage  = `SELECT seq, CAST(envelope AS BLOB) FROM events INDEXED BY events_owner_seq
		WHERE owner_id = ? AND seq > ? ORDER BY seq LIMIT ?`
	selectHead     = "SELECT coalesce(max(seq), 0) FROM events WHERE owner_id = ?"
	selectBlob     = "SELECT body FROM blobs WHERE owner_id = ? AND hash = ?"
	selectBlobSize = "SELECT bytes FROM blobs WHERE owner_id = ? AND hash = ?"
	selectPing     = "SELECT value FROM relay_meta WHERE key = 'last_seq'"
)

// prepareReads fails if a table or index that the readers need is missing.
func prepareReads(c *sqldb.Conn) error {
	for _, query := range []string{selectOwner, selectEpoch, selectPage, selectBlob, selectBlobSize} {
		if _, err := c.Prepare(query); err != nil {
			return err
		}
	}
	return nil
}

// view is an open read snapshot, or the writer's transaction.
type view struct{ *sqldb.Conn }

// snapshot runs read on one snapshot. Without a database it returns
// ErrUnknownOwner.
func (s *Store) snapshot(read func(view) error) error {
	if err := s.find(); err != nil {
		return err
	}
	return s.db.Load().Snapshot(func(c *sqldb.Conn) error { return read(view{c}) })
}

// account reads and checks the owner: ErrUnknownOwner, ErrUnauthorized,
// ErrOwnerClosed.
func (v view) account(auth Auth) (account, error) {
	var a account
	err := v.Row(selectOwner, []any{auth.Owner}, a.fields()...)
	if errors.Is(err, sql.ErrNoRows) {
		return a, ErrUnknownOwner
	}
	if err != nil {
		return a, err
	}
	return a, a.check(auth)
}

// Authorize checks a request that never registers an owner (S13, S15). Errors:
// ErrUnknownOwner, ErrUnauthorized, ErrOwnerClosed.
func (s *Store) Authorize(auth Auth) error {
	return s.snapshot(func(v view) error {
		_, err := v.account(auth)
		return err
	})
}

// Admit is the early check of a push or upload (S16), which the transaction
// repeats. It accepts an unknown owner that may register. Errors:
// ErrUnauthorized, ErrOwnerClosed, ErrOwnerLimit and the Registrar's.
func (s *Store) Admit(auth Auth) error {
	err := s.Authorize(auth)
	if !errors.Is(err, ErrUnknownOwner) {
		return err
	}
	if limit := s.cfg.Owners; limit != Unlimited && s.stats.owners.Load() >= limit {
		return ErrOwnerLimit
	}
	if auth.Registrar != nil {
		return auth.Registrar.Check()
	}
	return nil
}

// AdmitBlob is Admit, and reports whether the owner holds the chunk (S16, S45).
func (s *Store) AdmitBlob(auth Auth, hash string) (duplicate bool, err error) {
	if err := s.Admit(auth); err != nil {
		return false, err
	}
	err = s.snapshot(func(v view) error {
		return v.Row(selectBlobHeld, []any{auth.Owner, hash}, &duplicate)
	})
	return duplicate, ignoreMissing(err)
}

// Pull passes one page (S32 to S36) to add in ascending order; each envelope is
// borrowed until add returns. add must not block, because a snapshot is open.
// Errors: ErrStaleCursor and those of Authorize.
func (s *Store) Pull(q Pull, add func(envelope []byte)) (Page, error) {
	page := Page{Next: max(q.After, 0)}
	err := s.snapshot(func(v view) error {
		if _, err := v.account(q.Auth); err != nil {
			return err
		}
		if err := v.checkCursor(q.After, s.cfg.Floor); err != nil {
			return err
		}
		return v.page(q, s.cfg.PullBytes, &page, add)
	})
	return page, err
}

// checkCursor refuses a cursor outside the epochs: it comes from a store, or a
// part of this one, that was lost (S33).
func (v view) checkCursor(after int64, floor Floor) error {
	if after < floor.staleFrom() {
		return nil
	}
	var last int64
	if err := v.Row(selectEpoch, []any{after}, &last); err != nil {
		return err
	}
	if after > last {
		return ErrStaleCursor
	}
	return nil
}

func (v view) page(q Pull, maxBytes int64, page *Page, add func([]byte)) error {
	stmt, err := v.Prepare(selectPage)
	if err != nil {
		return err
	}
	rows, err := stmt.Query(q.Owner, q.After, q.Limit)
	if err != nil {
		return sqldb.Classify(err)
	}
	defer func() { _ = rows.Close() }() // also if add panics: the connection is reused
	var envelope sql.RawBytes
	for page.Bytes <= maxBytes && rows.Next() {
		if err := rows.Scan(&page.Next, &envelope); err != nil {
			return sqldb.Classify(err)
		}
		add(envelope)
		page.Events++
		page.Bytes += int64(len(envelope))
	}
	return sqldb.Classify(errors.Join(rows.Err(), rows.Close()))
}

// Status returns an owner's figures, from counters and one index lookup.
func (s *Store) Status(auth Auth) (Status, error) {
	st := Status{QuotaBytes: s.cfg.OwnerBytes}
	err := s.snapshot(func(v view) error {
		a, err := v.account(auth)
		if err != nil {
			return err
		}
		st.UsedBytes, st.CreatedAt = a.stored, a.created
		st.Events = a.eventCount
		st.Streams = a.streamCount
		st.Blobs = a.blobCount
		return v.Row(selectHead, []any{auth.Owner}, &st.HeadSeq)
	})
	if err != nil {
		return Status{}, err
	}
	return st, nil
}

// Blob returns a chunk of the owner, or ErrUnknownBlob.
func (s *Store) Blob(auth Auth, hash string) ([]byte, error) {
	var body []byte
	err := s.blobRow(auth, hash, selectBlob, &body)
	return body, err
}

// BlobSize returns the length of a chunk, or ErrUnknownBlob.
func (s *Store) BlobSize(auth Auth, hash string) (int64, error) {
	var size int64
	err := s.blobRow(auth, hash, selectBlobSize, &size)
	return size, err
}

// Room returns how many more bytes the owner may store (S20).
func (s *Store) Room(auth Auth) (room int64, err error) {
	err = s.snapshot(func(v view) error {
		a, err := v.account(auth)
		room = s.cfg.OwnerBytes - a.stored
		return err
	})
	if s.cfg.TotalBytes != Unlimited {
		room = min(room, s.cfg.TotalBytes-s.stats.totalBytes.Load())
	}
	return max(room, 0), err
}

func (s *Store) blobRow(auth Auth, hash, query string, dest any) error {
	return s.snapshot(func(v view) error {
		if _, err := v.account(auth); err != nil {
			return err
		}
		err := v.Row(query, []any{auth.Owner, hash}, dest)
		if errors.Is(err, sql.ErrNoRows) {
			return ErrUnknownBlob
		}
		return err
	})
}

// Ping checks that the file is in place and readable. If it could not be
// created, Ping returns that error.
func (s *Store) Ping() error {
	db := s.db.Load()
	if db == nil {
		return s.failure()
	}
	if err := db.Guard.Check(); err != nil {
		return err
	}
	return s.snapshot(func(v view) error {
		var last int64
		return v.Row(selectPing, nil, &last)
	})
}
