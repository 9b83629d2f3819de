package devicestore

import (
	"errors"
	"fmt"
	"math"
)

// versionTables is the part of format version 2 for the app's schema versions.
const versionTables = `
ALTER TABLE state ADD COLUMN schema INTEGER NOT NULL DEFAULT 1;
ALTER TABLE rows ADD COLUMN schema INTEGER NOT NULL DEFAULT 1;
ALTER TABLE outbox ADD COLUMN schema INTEGER NOT NULL DEFAULT 1;
ALTER TABLE deferred ADD COLUMN tbl TEXT NOT NULL DEFAULT '';
ALTER TABLE deferred ADD COLUMN id TEXT NOT NULL DEFAULT '';
UPDATE deferred SET tbl = coalesce(CAST(plain AS TEXT) ->> 'table', ''), id = coalesce(CAST(plain AS TEXT) ->> 'id', '')
	WHERE json_valid(CAST(plain AS TEXT));
CREATE INDEX deferred_key ON deferred (tbl, id);
`

// MaxSchemaVersion is the greatest schema version that a payload can carry.
const MaxSchemaVersion = math.MaxInt32

// ErrNewerRow refuses an edit that would overwrite what a newer version of the
// app wrote (D26).
var ErrNewerRow = errors.New("a newer version of the app wrote this row")

// SchemaVersion returns the stored version of the app's rows, 1 by default.
func (s *Store) SchemaVersion() (int, error) {
	st, err := s.state()
	return st.schema, err
}

// SetSchemaVersion stores the version for every process. Errors: ErrInvalid.
func (s *Store) SetSchemaVersion(version int) error {
	if version < 1 || version > MaxSchemaVersion {
		return fmt.Errorf("%w: schema version %d is not between 1 and %d", ErrInvalid, version, MaxSchemaVersion)
	}
	return s.write(func(t *tx) error {
		t.schema = version
		return nil
	})
}

// VersionOf returns the schema version under which an app of the given version
// writes to a table. Every device must read the format's own tables, so they
// stay at 1.
func VersionOf(table string, app int) int {
	if formatTable(table) {
		return 1
	}
	return max(app, 1)
}

func formatTable(table string) bool { return table == BlobTable || table == RetractionTable }

const selectDeferredSchema = "SELECT coalesce(max(schema), 0) FROM deferred WHERE tbl = ? AND id = ? AND hlc > ?"

// refuseDowngrade returns ErrNewerRow if the row, or a deferred event that will
// replace it, has a version above the given one.
func (t *tx) refuseDowngrade(old Row, version int) error {
	newest := old.Schema
	if t.deferred > 0 {
		n, err := t.Int(selectDeferredSchema, old.Table, old.ID, old.HLC)
		if err != nil {
			return err
		}
		newest = max(newest, int(n))
	}
	if newest <= version || formatTable(old.Table) {
		return nil
	}
	return fmt.Errorf("table %q, id %q: %w: it has schema version %d, the edit has %d", old.Table, old.ID, ErrNewerRow, newest, version)
}
