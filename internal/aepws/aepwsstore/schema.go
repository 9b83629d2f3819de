package aepwsstore

import (
	"database/sql"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const damageAdvice = "numbers would repeat without it; restore it from a backup, " +
	"or move it away with its -wal and -shm files"

// schema has the events, one row of sums and the dead letters. In events, the
// columns that retention reads precede those that may spill to overflow pages.
var schema = sqldb.Schema{Meta: "aepws_meta", ErrUnreadable: ErrUnreadable, Advice: damageAdvice, Scripts: []string{`
CREATE TABLE aepws_meta (key TEXT PRIMARY KEY, value) WITHOUT ROWID;
CREATE TABLE events (
	seq INTEGER PRIMARY KEY,
	bytes INTEGER NOT NULL,
	stored_at INTEGER NOT NULL,
	expires_at INTEGER,
	mode INTEGER NOT NULL,
	digest BLOB NOT NULL,
	tenant BLOB NOT NULL,
	source BLOB NOT NULL,
	event_id BLOB NOT NULL,
	type BLOB NOT NULL,
	text BLOB NOT NULL
);
CREATE UNIQUE INDEX events_name ON events (tenant, source, event_id);
CREATE TABLE dead_letters (
	number INTEGER PRIMARY KEY,
	bytes INTEGER NOT NULL,
	stored_at INTEGER NOT NULL,
	tenant BLOB NOT NULL,
	event_id BLOB NOT NULL,
	original_id BLOB NOT NULL,
	original_seq INTEGER NOT NULL,
	subscription BLOB NOT NULL,
	text BLOB NOT NULL
);
CREATE TABLE sums (
	id INTEGER PRIMARY KEY CHECK (id = 1),
	last_seq INTEGER NOT NULL,
	evicted INTEGER NOT NULL,
	events INTEGER NOT NULL,
	bytes INTEGER NOT NULL,
	last_dead INTEGER NOT NULL,
	dead_letters INTEGER NOT NULL,
	dead_bytes INTEGER NOT NULL
);
INSERT INTO sums VALUES (1, 0, 0, 0, 0, 0, 0, 0);
`}}

// counters is the writer's view of the row of sums, and of the oldest event. It
// is a value: a rollback restores an earlier copy.
type counters struct {
	// last is the highest number assigned, evicted the highest evicted
	// (AEPWSSTORE-2, AEPWSSTORE-4).
	last, evicted int64
	// The count and size of the retained events.
	events, bytes int64
	// oldest is the lowest number kept and oldestAt its Unix milliseconds; both
	// are 0 when there is none.
	oldest, oldestAt int64
	laterAt          int64 // stands in for an oldestAt in the future; 0 if unknown
	// The latest dead letter's number, and the count and size of those retained.
	deadLast, dead, deadBytes int64
}

func (c *counters) state() *State {
	return &State{Oldest: c.oldest, Newest: c.last, Evicted: c.evicted, Events: c.events, Bytes: c.bytes}
}

const (
	selectSums = `SELECT last_seq, evicted, events, bytes, last_dead, dead_letters, dead_bytes FROM sums WHERE id = 1`
	updateSums = `UPDATE sums SET last_seq = ?, evicted = ?, events = ?, bytes = ?,
		last_dead = ?, dead_letters = ?, dead_bytes = ? WHERE id = 1`
	selectOldest = "SELECT seq, stored_at FROM events ORDER BY seq LIMIT 1"
	selectNewest = "SELECT coalesce(max(seq), 0) FROM events"
)

// load reads the counters. It needs a transaction if there may be writers.
func load(c *sqldb.Conn) (counters, error) {
	var n counters
	err := c.Row(selectSums, nil, &n.last, &n.evicted, &n.events, &n.bytes, &n.deadLast, &n.dead, &n.deadBytes)
	if errors.Is(err, sql.ErrNoRows) {
		return n, fmt.Errorf("%w: the row of totals is missing", ErrUnreadable)
	}
	if err == nil {
		err = c.Row(selectOldest, nil, &n.oldest, &n.oldestAt)
		if errors.Is(err, sql.ErrNoRows) {
			err = nil
		}
	}
	return n, err
}

func (c *counters) save(db *sqldb.Conn) error {
	return db.Exec(updateSums, c.last, c.evicted, c.events, c.bytes, c.deadLast, c.dead, c.deadBytes)
}

// prepare migrates the database, and refuses one with foreign tables.
func prepare(c *sqldb.Conn) error {
	version, err := schema.Identify(c)
	if err != nil {
		return err
	}
	if err := c.EnableWAL(); err != nil {
		return err
	}
	err = schema.Migrate(c, func(int) error { return nil })
	if version == len(schema.Scripts) && errors.Is(err, ErrBusy) {
		return nil // another relay is writing, and there is nothing to migrate
	}
	return err
}

// examine checks the data that sequence numbers depend on: the small tables,
// and the first and last event.
func examine(c *sqldb.Conn) (counters, error) {
	if err := c.Exec("BEGIN"); err != nil { // one snapshot: another relay may be writing
		return counters{}, err
	}
	defer c.Rollback()
	if err := schema.QuickCheck(c, schema.Meta, "sums"); err != nil {
		return counters{}, err
	}
	n, err := load(c)
	if err != nil {
		return n, err
	}
	newest, err := c.Int(selectNewest)
	if err != nil {
		return n, err
	}
	switch {
	case n.last < 0 || n.last > MaxSeq || n.evicted < 0 || n.evicted > n.last || newest > n.last,
		n.oldest != 0 && n.oldest <= n.evicted, n.oldest < 0:
		return n, fmt.Errorf("%w: last number %d, evicted %d, events %d to %d", ErrUnreadable,
			n.last, n.evicted, n.oldest, newest)
	case n.events < 0 || n.bytes < 0 || (n.events == 0) != (n.oldest == 0),
		n.deadLast < 0 || n.deadLast > MaxSeq || n.dead < 0 || n.deadBytes < 0:
		return n, fmt.Errorf("%w: sums of %d events and %d dead letters", ErrUnreadable, n.events, n.dead)
	}
	return n, nil
}
