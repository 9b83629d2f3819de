package devicestore

import (
	"fmt"
	"io/fs"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const damageAdvice = "restore it from a backup, or move it away with its " +
	"-wal and -shm files and restore the device from its credential"

// schema keys rows by change number, so that data is written sequentially and found
// by number; the table "owed", which holds the relays' queues, refers to rows the
// same way. owed.seed says whether the event is a current row or in the outbox
// (DEVICESTORE-4).
var schema = sqldb.Schema{Meta: "device_meta", ErrUnreadable: ErrUnreadable, Advice: damageAdvice, Scripts: []string{
	`
CREATE TABLE device_meta (key TEXT PRIMARY KEY, value) WITHOUT ROWID;
CREATE TABLE state (
	one INTEGER PRIMARY KEY CHECK (one = 1),
	owner TEXT NOT NULL,
	device TEXT NOT NULL,
	last_hlc TEXT NOT NULL DEFAULT '',
	last_change INTEGER NOT NULL DEFAULT 0,
	live INTEGER NOT NULL DEFAULT 0,
	tombstones INTEGER NOT NULL DEFAULT 0,
	deferred INTEGER NOT NULL DEFAULT 0,
	deferred_bytes INTEGER NOT NULL DEFAULT 0,
	seen INTEGER NOT NULL DEFAULT 0,
	outbox INTEGER NOT NULL DEFAULT 0,
	unsealed INTEGER NOT NULL DEFAULT 0,
	purges INTEGER NOT NULL DEFAULT 0
);
CREATE TABLE rows (
	change INTEGER PRIMARY KEY,
	tbl TEXT NOT NULL,
	id TEXT NOT NULL,
	hlc TEXT NOT NULL,
	deleted INTEGER NOT NULL,
	data BLOB,
	UNIQUE (tbl, id)
);
CREATE INDEX rows_tombstone ON rows (hlc) WHERE deleted = 1;
CREATE TABLE outbox (
	hlc TEXT NOT NULL UNIQUE,
	tbl TEXT NOT NULL,
	id TEXT NOT NULL,
	deleted INTEGER NOT NULL,
	data BLOB,
	envelope BLOB
);
CREATE INDEX outbox_key ON outbox (tbl, id);
CREATE INDEX outbox_unsealed ON outbox (hlc) WHERE envelope IS NULL;
CREATE TABLE relays (
	id INTEGER PRIMARY KEY AUTOINCREMENT,
	url TEXT NOT NULL UNIQUE,
	cursor TEXT NOT NULL DEFAULT '',
	generation INTEGER NOT NULL DEFAULT 1,
	account TEXT NOT NULL DEFAULT '',
	acked INTEGER NOT NULL DEFAULT 0,
	acks INTEGER NOT NULL DEFAULT 0,
	owed INTEGER NOT NULL DEFAULT 0,
	unseen INTEGER NOT NULL DEFAULT 0,
	blobs INTEGER NOT NULL DEFAULT 0,
	push_until INTEGER NOT NULL DEFAULT 0,
	push_reason TEXT NOT NULL DEFAULT '',
	push_fails INTEGER NOT NULL DEFAULT 0,
	pull_until INTEGER NOT NULL DEFAULT 0,
	pull_reason TEXT NOT NULL DEFAULT '',
	pull_fails INTEGER NOT NULL DEFAULT 0,
	synced_at INTEGER NOT NULL DEFAULT 0,
	reseeded_at INTEGER NOT NULL DEFAULT 0,
	reseeds INTEGER NOT NULL DEFAULT 0,
	reseeding INTEGER NOT NULL DEFAULT 0,
	used_bytes INTEGER NOT NULL DEFAULT 0,
	quota_bytes INTEGER NOT NULL DEFAULT 0,
	closed INTEGER NOT NULL DEFAULT 0
);
CREATE TABLE owed (
	relay INTEGER NOT NULL,
	hlc TEXT NOT NULL,
	change INTEGER NOT NULL,
	seed INTEGER NOT NULL,
	ack INTEGER NOT NULL,
	tries INTEGER NOT NULL,
	PRIMARY KEY (relay, hlc)
) WITHOUT ROWID;
CREATE INDEX owed_ack ON owed (relay, ack, hlc);
CREATE INDEX owed_seed ON owed (change) WHERE seed = 1;
CREATE TABLE seen (hlc TEXT PRIMARY KEY) WITHOUT ROWID;
CREATE TABLE deferred (
	hlc TEXT NOT NULL UNIQUE,
	kind INTEGER NOT NULL,
	schema INTEGER NOT NULL,
	tried INTEGER NOT NULL,
	plain BLOB NOT NULL
);
CREATE INDEX deferred_future ON deferred (hlc) WHERE kind = 1;
CREATE INDEX deferred_unknown ON deferred (schema, tried) WHERE kind = 2;
CREATE TABLE owed_later (
	relay INTEGER NOT NULL,
	hlc TEXT NOT NULL,
	PRIMARY KEY (relay, hlc)
) WITHOUT ROWID;
CREATE TABLE refusals (
	relay INTEGER NOT NULL,
	reason TEXT NOT NULL,
	count INTEGER NOT NULL,
	last_event TEXT NOT NULL,
	last_at INTEGER NOT NULL,
	PRIMARY KEY (relay, reason)
) WITHOUT ROWID;
CREATE TABLE purges (
	relay INTEGER NOT NULL,
	stream TEXT NOT NULL,
	tbl TEXT NOT NULL,
	id TEXT NOT NULL,
	PRIMARY KEY (relay, stream)
) WITHOUT ROWID;
CREATE INDEX purges_key ON purges (tbl, id);
CREATE TABLE blobs (
	relay INTEGER NOT NULL,
	blob TEXT NOT NULL,
	PRIMARY KEY (relay, blob)
) WITHOUT ROWID;
CREATE TABLE old_owners (
	relay INTEGER NOT NULL,
	owner TEXT NOT NULL,
	PRIMARY KEY (relay, owner)
) WITHOUT ROWID;
`, versionTables + clockTables + carryTables + damagedTables + installTables + garbageTables,
	disputeTables + restampedTables + doubtedTables,
}}

// seed creates the tables of a new device, or fails with fs.ErrExist.
func seed(c *sqldb.Conn, owner, device string) error {
	if err := c.EnableWAL(); err != nil {
		return err
	}
	return schema.Migrate(c, func(from int) error {
		if from != 0 {
			return fmt.Errorf("%w: there is a device in it", fs.ErrExist)
		}
		if err := c.Exec("INSERT INTO installation (one, name) VALUES (1, ?)", device); err != nil {
			return err
		}
		return c.Exec("INSERT INTO state (one, owner, device) VALUES (1, ?, ?)", owner, device)
	})
}

// upgrade brings the tables of a device up to date.
func upgrade(c *sqldb.Conn) error {
	v, err := schema.Identify(c)
	if err != nil {
		return err
	}
	if v == 0 {
		return fmt.Errorf("%w: it contains no device", fs.ErrNotExist)
	}
	if v > len(schema.Scripts) {
		return fmt.Errorf("%w: version %d, known %d", ErrNewerSchema, v, len(schema.Scripts))
	}
	if err := c.EnableWAL(); err != nil {
		return err
	}
	if v == len(schema.Scripts) {
		return nil // avoid waiting for the write lock
	}
	return schema.Migrate(c, func(int) error { return nil })
}
