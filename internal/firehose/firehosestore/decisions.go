package firehosestore

import (
	"database/sql"

	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// keptDecisions bounds the table. Each decision is a synced write of its own,
// and other relays read the table every few seconds.
const keptDecisions = 10_000

// Decide records a decision, whose ID is ignored, and applies it to the row of
// its account. It fails with ErrInvalid and write errors.
func (s *Store) Decide(d state.Decision) error {
	if d.Hostname == "" {
		if err := checkRepo(&state.Repo{DID: d.DID, Status: d.Status}); err != nil {
			return err
		}
	}
	return s.write(func(c *sqldb.Conn) error {
		id, err := c.Int("INSERT INTO decisions (relay, hostname, did, status, reset) VALUES (?, ?, ?, ?, ?) RETURNING id",
			d.Relay, d.Hostname, d.DID, d.Status, d.Reset)
		if err == nil {
			err = c.Exec("DELETE FROM decisions WHERE id <= ?", id-keptDecisions)
		}
		if err != nil || d.Hostname != "" {
			return err
		}
		return c.Exec(`INSERT INTO repos (did, rev, status, upstream_status) VALUES (?1, '', ?2, '')
			ON CONFLICT (did) DO UPDATE SET status = ?2,
			upstream_status = iif(?3, '', upstream_status), announced_by = iif(?3, NULL, announced_by)`,
			d.DID, d.Status, d.Reset)
	})
}

// Decisions returns the kept decisions with a higher ID, oldest first.
func (s *Store) Decisions(after int64) ([]state.Decision, error) {
	const query = "SELECT id, relay, hostname, did, status, reset FROM decisions WHERE id > ? ORDER BY id"
	return sqldb.List(s.read, query, []any{after}, func(rows *sql.Rows, d *state.Decision) error {
		return rows.Scan(&d.ID, &d.Relay, &d.Hostname, &d.DID, &d.Status, &d.Reset)
	})
}
