package devicestore

import (
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Key names a row. Table is 1 to 64 of letters, digits, "_", "." and "-"; ID is
// 1 to 256 bytes of UTF-8 without control characters.
type Key struct{ Table, ID string }

func (k Key) check() error {
	if !synccrypt.ValidTable(k.Table) {
		return fmt.Errorf("%w: table %.80q", ErrInvalid, k.Table)
	}
	if !synccrypt.ValidRowID(k.ID) {
		return fmt.Errorf("%w: row id %.80q", ErrInvalid, k.ID)
	}
	return nil
}

// Row is the current state of a row. The caller owns Data. A deleted row stays
// as a tombstone with nil Data, so that an older edit cannot bring it back.
type Row struct {
	Key
	HLC     string // timestamp and id of the event that wrote it (D12)
	Deleted bool
	Data    []byte
	Schema  int   // the schema version that wrote it
	Change  int64 // local change number, increasing
}

// Edit is a local change of a row. Data, borrowed until Write returns, is the
// new row; nil deletes it.
type Edit struct {
	Key
	Data   []byte
	Schema int // the writer's schema version; 0 is the default
}

const (
	insertOutbox = "INSERT INTO outbox (hlc, tbl, id, deleted, data, schema) VALUES (?, ?, ?, ?, ?, ?)"
	insertQueued = insertQueuedAs + "VALUES (?1, ?2, ?3, ?4 AND NOT EXISTS (SELECT 1 FROM outbox WHERE hlc = ?2), 0, 0)"
	selectRow    = "SELECT change, hlc, deleted, schema FROM rows WHERE tbl = ? AND id = ?"
	insertRow    = "INSERT INTO rows (change, tbl, id, hlc, deleted, data, schema) VALUES (?, ?, ?, ?, ?, ?, ?)"
	updateRow    = "UPDATE rows SET change = ?, hlc = ?, deleted = ?, data = ?, schema = ? WHERE change = ?"
)

func checkEdits(edits []Edit) error {
	if len(edits) > MaxEdits {
		return fmt.Errorf("%w: %d edits, at most %d", ErrInvalid, len(edits), MaxEdits)
	}
	total := 0
	for i := range edits {
		if err := edits[i].check(); err != nil {
			return err
		}
		if n := len(edits[i].Data); n > MaxDataBytes || (edits[i].Data != nil && n == 0) {
			return fmt.Errorf("%w: row of %d bytes, at most %d", ErrInvalid, n, MaxDataBytes)
		}
		total += len(edits[i].Data)
	}
	if total > MaxEditBytes {
		return fmt.Errorf("%w: edits of %d bytes, at most %d", ErrInvalid, total, MaxEditBytes)
	}
	return nil
}

// Write applies local edits in order, in one transaction. Each advances the
// stored clock (D20, D21), updates its row and queues an event for every relay
// (D30). The returned rows share Data with the edits. Errors: ErrInvalid,
// ErrNewerRow, and ErrNoRow for deleting a missing row.
func (s *Store) Write(now time.Time, edits ...Edit) ([]Row, error) {
	if err := checkEdits(edits); err != nil {
		return nil, err
	}
	rows := make([]Row, len(edits))
	err := s.write(func(t *tx) error {
		for i, e := range edits {
			rows[i] = Row{Key: e.Key, Deleted: e.Data == nil, Data: e.Data, Schema: VersionOf(e.Table, e.Schema)}
			if err := t.edit(&rows[i], now); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return rows, nil
}

// edit stores a local change if it is allowed.
func (t *tx) edit(r *Row, now time.Time) error {
	old, err := t.current(r.Key)
	if err != nil {
		return err
	}
	if err := t.refuseDowngrade(old, r.Schema); err != nil {
		return err
	}
	if r.Deleted && (old.Change == 0 || old.Deleted) {
		return fmt.Errorf("%w: %s %q", ErrNoRow, r.Table, r.ID)
	}
	if old.HLC > t.lastHLC { // impossible by DEVICESTORE-3
		return fmt.Errorf("%w: row %s is ahead of the clock", ErrUnreadable, old.HLC)
	}
	return t.publish(old, r, now)
}

// publish replaces old by r under the next HLC, and queues r for every relay. It
// fills in r's HLC and number.
func (t *tx) publish(old Row, r *Row, now time.Time) error {
	last, err := t.clock()
	if err == nil {
		last, err = synccrypt.Tick(last, now, t.device)
	}
	if err != nil {
		return err
	}
	r.HLC = last.String()
	t.lastHLC = r.HLC
	if err := t.put(old, r); err != nil {
		return err
	}
	if err := t.supersede(old.Change, nil, 0); err != nil {
		return err
	}
	if len(t.relays) == 0 {
		return nil // a relay added later is seeded with the row
	}
	if err := t.Exec(insertOutbox, r.HLC, r.Table, r.ID, r.Deleted, r.Data, r.Schema); err != nil {
		return err
	}
	t.outbox++
	t.unsealed++
	return t.queueForAll(insertQueued, r.HLC, r.Change, false)
}

// queueForAll runs an insert into the queue table for each relay, whose id is its
// first parameter, and counts the new entries (DEVICESTORE-8).
func (t *tx) queueForAll(insert string, args ...any) error {
	for i := range t.relays {
		n, err := t.Change(insert, append([]any{t.relays[i].id}, args...)...)
		if err != nil {
			return err
		}
		t.relays[i].unsent += n
	}
	return nil
}

// current reads a row without its data; Change is 0 when there is none.
func (t *tx) current(k Key) (Row, error) {
	r, found := t.known[k]
	if found {
		return r, nil
	}
	r.Key = k
	err := t.Row(selectRow, []any{k.Table, k.ID}, &r.Change, &r.HLC, &r.Deleted, &r.Schema)
	if errors.Is(err, sql.ErrNoRows) {
		return r, nil
	}
	return r, err
}

// put replaces old, which current has read, by r and gives it the next number.
func (t *tx) put(old Row, r *Row) error {
	t.lastChange++
	r.Change = t.lastChange
	t.count(r.Deleted, 1)
	if t.known != nil {
		t.known[r.Key] = Row{Key: r.Key, HLC: r.HLC, Deleted: r.Deleted, Change: r.Change}
	}
	if old.Change == 0 {
		if err := t.unpurge(r.Key); err != nil {
			return err
		}
		return t.Exec(insertRow, r.Change, r.Table, r.ID, r.HLC, r.Deleted, r.Data, r.Schema)
	}
	if err := t.noteReplaced(old, r); err != nil {
		return err
	}
	t.count(old.Deleted, -1)
	return t.Exec(updateRow, r.Change, r.HLC, r.Deleted, r.Data, r.Schema, old.Change)
}

// supersede deletes the seeds of a replaced row, given its change number
// (DEVICESTORE-4). by is the replacement, if it was pulled. Each relay that had the
// old row queued may lack the replacement too, so by is queued for it instead,
// unless it is the relay from (D31, D35).
func (t *tx) supersede(change int64, by *Row, from int64) error {
	if change == 0 || !t.hasQueued() {
		return nil
	}
	var queued []entry
	err := t.Rows("SELECT relay, hlc, ack FROM owed WHERE change = ? AND seed = 1", []any{change}, func(r *sql.Rows) error {
		e := entry{seed: true}
		err := r.Scan(&e.relay, &e.hlc, &e.ack)
		queued = append(queued, e)
		return err
	})
	if err != nil {
		return err
	}
	for _, e := range queued {
		if err := t.settle(e); err != nil {
			return err
		}
		if by == nil || e.relay == from {
			continue
		}
		l, err := t.relayByID(e.relay)
		if err != nil {
			return err
		}
		n, err := t.Change(insertQueued, e.relay, by.HLC, by.Change, true)
		if err != nil {
			return err
		}
		l.unsent += n
	}
	return nil
}

const rowColumns = "SELECT change, tbl, id, hlc, deleted, data, schema FROM rows "

func scanRow(r *sql.Rows) (Row, error) {
	var row Row
	err := r.Scan(&row.Change, &row.Table, &row.ID, &row.HLC, &row.Deleted, &row.Data, &row.Schema)
	return row, err
}

// Get returns the row, which may be a tombstone, or ErrNoRow.
func (s *Store) Get(k Key) (Row, error) {
	rows, err := s.rows(rowColumns+"WHERE tbl = ? AND id = ?", k.Table, k.ID)
	if err == nil && len(rows) == 0 {
		err = fmt.Errorf("%w: %s %q", ErrNoRow, k.Table, k.ID)
	}
	if err != nil {
		return Row{}, err
	}
	return rows[0], nil
}

// List returns the rows after a key in key order, from one table or from all if
// table is "". It returns at most limit rows and MaxListBytes of data, but
// always the first row. A limit outside 1..MaxListCount means MaxListCount. An
// empty result marks the end.
func (s *Store) List(table string, after Key, limit int, tombstones bool) ([]Row, error) {
	if table == "" {
		return s.rows(rowColumns+`WHERE (tbl, id) > (?, ?) AND (deleted = 0 OR ?) ORDER BY tbl, id LIMIT ?`,
			after.Table, after.ID, tombstones, bounded(limit))
	}
	if after.Table > table {
		return nil, nil
	}
	if after.Table < table {
		after.ID = ""
	}
	return s.rows(rowColumns+`WHERE tbl = ? AND id > ? AND (deleted = 0 OR ?) ORDER BY id LIMIT ?`,
		table, after.ID, tombstones, bounded(limit))
}

// Changes returns the rows and tombstones with a change number above after, in
// that order and with List's limits. A row that changed twice appears once.
func (s *Store) Changes(after int64, limit int) ([]Row, error) {
	return s.rows(rowColumns+"WHERE change > ? ORDER BY change LIMIT ?", after, bounded(limit))
}

// LastChange is the number of the last change, 0 before the first.
func (s *Store) LastChange() (int64, error) {
	st, err := s.state()
	return st.lastChange, err
}

func (s *Store) rows(query string, args ...any) (rows []Row, err error) {
	size := 0
	err = s.db.Read(func(c *sqldb.Conn) error {
		return rowsUntil(c, query, args, func(r *sql.Rows) error {
			row, err := scanRow(r)
			if err != nil {
				return err
			}
			size += len(row.Data)
			if size > MaxListBytes && len(rows) > 0 {
				return errEnough
			}
			rows = append(rows, row)
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return rows, nil
}

func bounded(limit int) int {
	if limit < 1 || limit > MaxListCount {
		return MaxListCount
	}
	return limit
}
