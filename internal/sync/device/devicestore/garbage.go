package devicestore

import (
	"bytes"
	"database/sql"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// garbageTables is the part of format version 2 for unused chunks. A chunk that
// is queued again gets a new id, so a request in flight cannot dequeue it.
const garbageTables = `
CREATE TABLE garbage (
	id INTEGER PRIMARY KEY AUTOINCREMENT,
	relay INTEGER NOT NULL,
	hash TEXT NOT NULL,
	blob TEXT NOT NULL,
	UNIQUE (relay, hash)
);
CREATE INDEX garbage_relay ON garbage (relay);
`

// LocalFiles is the relay id of the queue for the device's own chunk files.
const LocalFiles = 0

// maxGarbage bounds all queues together. The oldest entries are dropped, so a
// relay that never deletes cannot block the others.
const maxGarbage = 500_000

// Garbage is a chunk that is queued for deletion (D53).
type Garbage struct {
	ID   int64 // rising
	Hash string
	Blob string // the attachment that it belonged to; "" if unknown
}

// noteReplaced is called before r overwrites the stored row old.
func (t *tx) noteReplaced(old Row, r *Row) error {
	if r.Table != BlobTable {
		return nil
	}
	var data []byte
	if err := t.Row("SELECT data FROM rows WHERE change = ?", []any{old.Change}, &data); err != nil {
		return err
	}
	// Only a clock repair puts back an older version, and the newer one returns.
	if r.HLC < old.HLC || bytes.Equal(data, r.Data) {
		data = nil
	}
	return t.noteOutcome(r, data)
}

// noteSkipped is called for a pulled event that is not applied. An outdated
// manifest may have come with its chunks, from a late device or a relay's backup.
func (t *tx) noteSkipped(e *Event) error {
	if e.Table != BlobTable || e.Defer != Apply {
		return nil
	}
	winner, err := t.current(e.Key)
	if err != nil || winner.HLC <= e.ID {
		return err
	}
	return t.noteOutcome(&winner, e.Data)
}

// noteOutcome queues the chunks of the losing version of a manifest row for
// deletion. It also queues the winner's chunks for upload again: a device that saw
// the loser may have deleted them (D54).
func (t *tx) noteOutcome(winner *Row, loser []byte) error {
	if m, err := synccrypt.DecodeManifest(loser); err == nil {
		if err := t.discard(&m); err != nil {
			return err
		}
	}
	if winner.Deleted {
		return nil
	}
	return t.queueBlob(winner.ID)
}

// Discard queues the chunks of m for deletion. It reads only m's owner, id and
// hashes.
func (s *Store) Discard(m *synccrypt.Manifest) error {
	return s.write(func(t *tx) error { return t.discard(m) })
}

func (t *tx) discard(m *synccrypt.Manifest) error {
	for _, chunk := range m.Chunks {
		// Relays delete the chunks of an earlier owner when it is closed.
		if err := t.Exec(`INSERT OR REPLACE INTO garbage (relay, hash, blob)
			SELECT ?1, ?2, ?3 UNION ALL SELECT id, ?2, ?3 FROM relays WHERE ?4`,
			LocalFiles, chunk.Hash, m.BlobID, m.OwnerID == t.owner); err != nil {
			return err
		}
	}
	return t.Exec("DELETE FROM garbage WHERE id <= (SELECT max(id) FROM garbage) - ?", maxGarbage)
}

// LastGarbage returns the greatest id in a relay's queue, 0 if it is empty.
func (s *Store) LastGarbage(relay int64) (id int64, err error) {
	err = s.db.Read(func(c *sqldb.Conn) error {
		return c.Row("SELECT coalesce(max(id), 0) FROM garbage WHERE relay = ?", []any{relay}, &id)
	})
	return id, err
}

// Garbage returns up to limit entries of a relay's queue with after < id <= last.
// They are only candidates: check ChunkUses before deleting them.
func (s *Store) Garbage(relay, after, last int64, limit int) ([]Garbage, error) {
	const query = "SELECT id, hash, blob FROM garbage WHERE relay = ? AND id > ? AND id <= ? ORDER BY id LIMIT ?"
	return sqldb.List(s.db.Read, query, []any{relay, after, last, bounded(limit)}, func(r *sql.Rows, g *Garbage) error {
		return r.Scan(&g.ID, &g.Hash, &g.Blob)
	})
}

// Use says what refers to a chunk.
type Use uint8

// The uses of a chunk. The greatest applies.
const (
	Unused Use = iota
	UsedByDeferred
	UsedByRow
)

// ChunkUses returns the use of each hash, from one snapshot. It looks for the
// hash as a JSON string, so manifests of unknown versions keep their chunks too.
func (s *Store) ChunkUses(hashes []string) (map[string]Use, error) {
	uses := make(map[string]Use, len(hashes))
	for _, hash := range hashes {
		uses[hash] = Unused
	}
	return uses, s.db.Read(func(c *sqldb.Conn) error {
		return c.Rows("SELECT ?, data FROM rows WHERE tbl = ? AND deleted = 0 UNION ALL SELECT ?, plain FROM deferred",
			[]any{UsedByRow, BlobTable, UsedByDeferred}, func(r *sql.Rows) error {
				var use Use
				var text sql.RawBytes
				err := r.Scan(&use, &text)
				for part := range bytes.SplitSeq(text, []byte{'"'}) {
					if known, wanted := uses[string(part)]; wanted && use > known {
						uses[string(part)] = use
					}
				}
				return err
			})
	})
}

// Collected removes entries from a relay's queue of chunks to delete. Those of
// their attachments that exist now are queued for upload to the relay, because an
// attachment may have been restored while its chunks were being deleted. Errors:
// ErrNoRelay.
func (s *Store) Collected(relay int64, list []Garbage) error {
	if len(list) == 0 {
		return nil
	}
	return s.write(func(t *tx) error {
		for _, g := range list {
			if err := t.collected(relay, g); err != nil {
				return err
			}
		}
		return nil
	})
}

func (t *tx) collected(relay int64, g Garbage) error {
	if err := t.Exec("DELETE FROM garbage WHERE id = ?", g.ID); err != nil || relay == LocalFiles {
		return err
	}
	l, err := t.relayByID(relay)
	if err != nil {
		return err
	}
	n, err := t.Change(seedBlobs+" AND id = ?", relay, g.Blob)
	l.blobs += n
	return err
}
