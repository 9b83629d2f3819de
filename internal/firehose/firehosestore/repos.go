package firehosestore

import (
	"database/sql"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/dagcbor"
	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// The batch limits bound a transaction, and so the WAL. The row limits allow
// everything that the codec accepts, because a refused batch would block all
// later ones.
const (
	MaxBatchRepos = 100_000
	MaxBatchHosts = 100_000

	maxDID    = 2048
	maxRev    = 64
	maxCID    = dagcbor.MaxCIDBytes
	maxStatus = 64
)

func checkRepo(r *state.Repo) error {
	switch {
	case r.DID == "" || len(r.DID) > maxDID:
		return fmt.Errorf("%w: DID of %d bytes", ErrInvalid, len(r.DID))
	case r.HostID < 0:
		return fmt.Errorf("%w: host %d of %s", ErrInvalid, r.HostID, r.DID)
	case len(r.Rev) > maxRev || len(r.Commit) > maxCID || len(r.Data) > maxCID:
		return fmt.Errorf("%w: rev of %d, CIDs of %d and %d bytes of %s", ErrInvalid,
			len(r.Rev), len(r.Commit), len(r.Data), r.DID)
	case len(r.Status) > maxStatus || len(r.UpstreamStatus) > maxStatus:
		return fmt.Errorf("%w: statuses of %d and %d bytes of %s", ErrInvalid,
			len(r.Status), len(r.UpstreamStatus), r.DID)
	}
	return nil
}

func checkBatch(b *state.Batch) error {
	if len(b.Repos) > MaxBatchRepos || len(b.Cursors) > MaxBatchHosts {
		return fmt.Errorf("%w: batch of %d repositories and %d hosts", ErrInvalid, len(b.Repos), len(b.Cursors))
	}
	for i := range b.Repos {
		if err := checkRepo(&b.Repos[i]); err != nil {
			return err
		}
	}
	for _, c := range b.Cursors {
		if c.LastSeq < -1 || c.AccountCount < 0 {
			return fmt.Errorf("%w: last_seq %d, %d accounts of host %d", ErrInvalid, c.LastSeq, c.AccountCount, c.ID)
		}
	}
	return nil
}

const (
	selectRepo = `SELECT coalesce(host_id, 0), rev, commit_cid, data_cid, status, upstream_status,
		coalesce(announced_by = host_id, 0), coalesce(relay IS NOT ? AND batch > ?, 0) FROM repos WHERE did = ?`
	// Another relay's takedown or newer revision survives a batch.
	upsertRepo = `INSERT INTO repos (did, host_id, rev, commit_cid, data_cid, status, upstream_status, announced_by, relay, batch)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT (did) DO UPDATE SET host_id = excluded.host_id, rev = excluded.rev,
		commit_cid = excluded.commit_cid, data_cid = excluded.data_cid,
		upstream_status = excluded.upstream_status, announced_by = excluded.announced_by,
		relay = excluded.relay, batch = excluded.batch
		WHERE excluded.rev >= rev`
	updateCursor = "UPDATE hosts SET last_seq = ?, account_count = ?, updated_at = ? WHERE id = ?"
)

// Repo returns the row of a DID, and false if there is none. Its slices are the
// caller's.
func (s *Store) Repo(did string) (r state.Repo, found bool, err error) {
	err = s.read(func(c *sqldb.Conn) error {
		err := c.Row(selectRepo, []any{s.run, s.openedAtBatch, did},
			&r.HostID, &r.Rev, &r.Commit, &r.Data, &r.Status, &r.UpstreamStatus, &r.Announced, &r.Foreign)
		if errors.Is(err, sql.ErrNoRows) {
			return nil
		}
		found = err == nil
		return err
	})
	if !found || err != nil {
		return state.Repo{}, false, err
	}
	r.DID = did
	return r, true, nil
}

// Apply stores the batch in one transaction (FIREHOSESTORE-3); its slices are
// borrowed until it returns. It fails with ErrInvalid, ErrUnknownHost and write
// errors. An empty batch does nothing.
func (s *Store) Apply(b state.Batch) error {
	if err := checkBatch(&b); err != nil {
		return err
	}
	if len(b.Repos) == 0 && len(b.Cursors) == 0 {
		return nil
	}
	now := isoTime(s.cfg.Now())
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.writeLocked(func(c *sqldb.Conn) error {
		batch, err := nextBatch(c)
		if err != nil {
			return err
		}
		for i := range b.Repos {
			if err := s.saveRepo(c, &b.Repos[i], batch); err != nil {
				return err
			}
		}
		for _, h := range b.Cursors {
			n, err := c.Change(updateCursor, h.LastSeq, h.AccountCount, now, h.ID)
			if err != nil {
				return err
			}
			if n == 0 {
				return fmt.Errorf("%w: %d", ErrUnknownHost, h.ID)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.stats.repos.Add(uint64(len(b.Repos)))
	s.stats.cursors.Add(uint64(len(b.Cursors)))
	s.boundWALLocked(len(b.Repos) + len(b.Cursors))
	return nil
}

func nextBatch(c *sqldb.Conn) (int64, error) {
	last, _, err := schema.Number(c, keyBatches)
	if err != nil {
		return 0, err
	}
	return last + 1, schema.SetNumber(c, keyBatches, last+1)
}

func (s *Store) saveRepo(c *sqldb.Conn, r *state.Repo, batch int64) error {
	var host, announcedBy, relay any
	if !r.Foreign {
		relay = s.run
	}
	if r.HostID != 0 {
		host = r.HostID
	}
	if r.Announced {
		announcedBy = host
	}
	err := c.Exec(upsertRepo, r.DID, host, r.Rev, orNull(r.Commit), orNull(r.Data), r.Status, r.UpstreamStatus, announcedBy, relay, batch)
	if sqldb.BrokenReference(err) {
		return fmt.Errorf("%w: %d of %s", ErrUnknownHost, r.HostID, r.DID)
	}
	return err
}

func orNull(b []byte) any {
	if len(b) == 0 {
		return nil
	}
	return b
}

// checkpointRows is the number of rows between checkpoints. At worst each row
// adds a page to the WAL.
const checkpointRows = 2000

// boundWALLocked counts the rows of a committed batch and runs a checkpoint when
// one is due. SQLite's own would let the WAL grow as long as reads keep coming.
func (s *Store) boundWALLocked(rows int) {
	s.walRows += rows
	if s.walRows < checkpointRows {
		return
	}
	s.walRows = 0
	if d := s.opened.Load(); d.Checkpoint() >= sqldb.LongWALPages {
		d.CheckpointPaused()
	}
	s.stats.checkpoints.Add(1)
}
