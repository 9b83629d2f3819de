package historystore

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/fields"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Each row counts toward the share of one holder: a fleet, or one of two special holders. The
// holder's name follows the row's id after a space. A row from before the shares has none.
const (
	fleetPrefix = "f" // and the fleet's name
	// Deletion markers are held apart from their fleet's events, so that trimming a noisy
	// fleet does not take them from a follower or a checkpoint that is behind.
	markersHolder = "d"
	// The marker of a restore concerns all fleets, so it goes only as the oldest row.
	restoreHolder = "r"

	holderColumn = "substr(id, instr(id, ' ') + 1)"
)

// The shares are no part of the schema's version, so a file may lack them. They are a column of
// totals, whose page each commit writes anyway.
//
// The table runs is a sparse index of each holder's rows: every row is less than runRows after
// one of its holder's entries. A full index would cost each commit a page for each fleet.
const (
	createShares = `
ALTER TABLE totals ADD COLUMN shares BLOB;
CREATE TABLE runs (holder TEXT NOT NULL, first INTEGER NOT NULL, PRIMARY KEY (holder, first)) WITHOUT ROWID;`
	selectNextRun = "SELECT first FROM runs WHERE holder = ? AND first > ? ORDER BY first LIMIT 1"
	runRows       = 256
	sharesVersion = 1
)

// shares says who holds how much of the log, and who has lost what.
type shares struct {
	holders []holder // by name
	// mixed is the last row without a holder. The rows up to it count for no holder, and go first.
	mixed   uint64
	unknown uint64 // see history.Drops
	spared  uint64 // the first row of the last commit, which followers may not have read yet
	stale   bool   // rows changed without the shares, so the holders' sizes may be too high
	holed   bool   // set by raise; without it, 1.13 would try to lower the version to 2
}

type holder struct {
	name    string
	size    size
	run     uint64 // the latest
	dropped history.Drop
}

// size is the unpacked and the stored bytes of rows.
type size struct{ bytes, packed int64 }

func (s *size) add(d size)    { s.bytes, s.packed = s.bytes+d.bytes, s.packed+d.packed }
func (s *size) remove(d size) { s.add(size{-d.bytes, -d.packed}) }

// describe passes the shares, and the numbers for which they are valid.
func (s *shares) describe(c *fields.Codec, of *extent) {
	fields.Number(c, &of.trimmed)
	fields.Number(c, &of.last)
	fields.Number(c, &of.bytes)
	fields.Number(c, &s.mixed)
	fields.Number(c, &s.unknown)
	fields.Number(c, &s.spared)
	c.Bool(&s.stale)
	c.Bool(&s.holed)
	fields.List(c, &s.holders, func(c *fields.Codec, h *holder) {
		fields.Text(c, &h.name)
		fields.Number(c, &h.size.bytes)
		fields.Number(c, &h.size.packed)
		fields.Number(c, &h.run)
		fields.Number(c, &h.dropped.Batch)
		fields.Number(c, &h.dropped.Millis)
	})
}

// decodeShares reads the column, and accounts for rows that have changed without it.
func (t *totals) decodeShares(column []byte) error {
	var known extent
	if len(column) > 0 {
		if err := fields.Read(column, sharesVersion, func(c *fields.Codec) { t.describe(c, &known) }); err != nil {
			return fmt.Errorf("%w: the fleets' shares are damaged: %s", ErrUnreadable, damageAdvice)
		}
	}
	if t.trimmed > known.trimmed {
		t.unknown = t.trimmed
	}
	t.stale = t.stale || t.extent != known
	if t.last > known.last {
		t.mixed = t.last
		t.spared = t.last
		t.stale = false
		for i := range t.holders {
			t.holders[i].size = size{}
		}
	}
	return nil
}

func hasShares(c *sqldb.Conn) (bool, error) {
	n, err := c.Int("SELECT count(*) FROM sqlite_schema WHERE name = 'runs'")
	return n > 0, err
}

// addShares prepares a file without shares, within a transaction.
func addShares(c *sqldb.Conn) error {
	if has, err := hasShares(c); has || err != nil {
		return err
	}
	return c.Script(createShares)
}

// find returns a holder's index, or where it would go.
func (s *shares) find(name string) (i int, found bool) {
	return slices.BinarySearchFunc(s.holders, name, func(h holder, name string) int { return strings.Compare(h.name, name) })
}

// holder adds the holder if it is new. The result is valid until the next call.
func (s *shares) holder(name string) *holder {
	i, found := s.find(name)
	if !found {
		s.holders = slices.Insert(s.holders, i, holder{name: name})
	}
	return &s.holders[i]
}

// release takes bytes of the row with this number and id out of the totals.
func (t *totals) release(number uint64, id string, freed size) {
	t.bytes -= freed.bytes
	if _, name, _ := strings.Cut(id, " "); number > t.mixed {
		t.holder(name).size.remove(freed)
	}
}

// recount corrects stale sizes. It reads all rows that follow those without a holder.
func (t *totals) recount(c *sqldb.Conn) error {
	if !t.stale {
		return nil
	}
	t.stale = false
	for i := range t.holders {
		t.holders[i].size = size{}
	}
	for _, row := range t.incoming {
		t.holder(row.holder).size.add(row.size())
	}
	const query = "SELECT " + holderColumn + ", sum(bytes), sum(length(parts)) FROM batches WHERE number > ? GROUP BY 1"
	return c.Rows(query, []any{t.mixed}, func(rows *sql.Rows) error {
		var name string
		var held size
		err := rows.Scan(&name, &held.bytes, &held.packed)
		t.holder(name).size.add(held)
		return err
	})
}

// latestDrop returns the number above which no row is missing.
func (t *totals) latestDrop() uint64 {
	latest := t.trimmed
	for i := range t.holders {
		latest = max(latest, t.holders[i].dropped.Batch)
	}
	return latest
}

func (t *totals) drops() *history.Drops {
	d := &history.Drops{Unknown: t.unknown, Latest: t.latestDrop(), Fleets: map[string]history.Drop{}}
	for _, h := range t.holders {
		if fleet, ok := strings.CutPrefix(h.name, fleetPrefix); ok && h.dropped.Batch > 0 {
			d.Fleets[fleet] = h.dropped
		} else if h.name == markersHolder {
			d.Markers = h.dropped.Batch
		}
	}
	return d
}
