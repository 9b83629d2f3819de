package historystore

import (
	"context"
	"database/sql"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Items of the kind ItemTotals have a table of their own, apart from the outlines (ItemUsage) in
// the checkpoint's table. Like that table, it is no part of the schema's
// version, and has a rowid so that its pages are scrubbed.
const createTotals = `
CREATE TABLE IF NOT EXISTS usage_totals (fleet TEXT NOT NULL, name TEXT NOT NULL, data BLOB NOT NULL);
CREATE UNIQUE INDEX IF NOT EXISTS usage_totals_keys ON usage_totals (fleet, name);
`

// Clear keeps the rows of both queries, so a damaged column must not make them unreadable for good.
const (
	usageColumns = "CAST(fleet AS TEXT), CAST(name AS TEXT), CAST(data AS BLOB)"
	selectUsage  = "SELECT " + usageColumns + " FROM checkpoint "
	selectTotals = "SELECT " + usageColumns + " FROM usage_totals "
	// allOutlines visits the rows in the order of the file. The index has them by fleet, but they
	// were written by day, so following it would read a page for each row.
	allOutlines = "WHERE rowid IN (SELECT rowid FROM checkpoint WHERE kind = 6)"
)

var _ history.UsageSizer = (*Log)(nil)

// AllUsage implements history.Catalog.
func (l *Log) AllUsage(visit func(history.Item)) error {
	return l.eachUsage(selectUsage+allOutlines, selectTotals, nil, visit)
}

// Usage implements history.Catalog.
func (l *Log) Usage(fleet, from, before string, visit func(history.Item)) error {
	const inRange = "WHERE fleet = ? AND name >= ? AND name < ?"
	return l.eachUsage(selectUsage+inRange+" AND kind = 6", selectTotals+inRange, []any{fleet, from, before}, visit)
}

// eachUsage runs the queries of both kinds in one snapshot, so that no save of another relay
// comes between.
func (l *Log) eachUsage(usageQuery, totalsQuery string, args []any, visit func(history.Item)) error {
	return asDamage(l.db.Snapshot(func(c *sqldb.Conn) error {
		hidden, err := unpurged(c)
		if err != nil {
			return err
		}
		var steps rowSteps
		read := func(kind history.ItemKind, query string) error {
			it := history.Item{ItemKey: history.ItemKey{Kind: kind}}
			return unlessMissingTable(c.Rows(query, args, func(rows *sql.Rows) error {
				if err := scanItem(rows, &it, &it.Fleet, &it.Name, &it.Data); err != nil {
					return err
				}
				steps.add(l.start, len(it.Data))
				if hidden[it.Fleet].Batch == 0 {
					visit(it)
				}
				return nil
			}))
		}
		if err := read(history.ItemUsage, usageQuery); err != nil {
			return err
		}
		return read(history.ItemTotals, totalsQuery)
	}))
}

// UsageSize implements history.UsageSizer.
func (l *Log) UsageSize(_ context.Context, from string) (size history.UsageSize, err error) {
	const (
		ofOutlines = "SELECT count(*), coalesce(sum(length(data)), 0) FROM checkpoint " +
			"WHERE rowid IN (SELECT rowid FROM checkpoint WHERE kind = 6 AND name >= ?)"
		ofTotals = "SELECT coalesce(sum(length(data)) FILTER (WHERE name < 'r'), 0), " +
			"coalesce(sum(length(data)) FILTER (WHERE name >= 'r'), 0) FROM usage_totals WHERE name >= ?"
	)
	var pageBytes int64
	err = l.db.Read(func(c *sqldb.Conn) error {
		if err := c.Row(ofOutlines, []any{from}, &size.Days, &size.DayBytes); err != nil {
			return err
		}
		return c.Row(ofTotals, []any{from}, &pageBytes, &size.ReceiptBytes)
	})
	size.DayBytes += pageBytes
	return size, unlessMissingTable(err)
}

func unlessMissingTable(err error) error {
	if isMissingTable(err) {
		return nil
	}
	return err
}

// endsTotals reports whether an item removes the totals' extent, which goes only with all of them (R2307).
func endsTotals(it history.Item) bool {
	return it.ItemKey == history.ItemKey{Kind: history.ItemUsage} && it.Data == nil
}

func isMissingTable(err error) bool {
	return err != nil && strings.Contains(err.Error(), "no such table")
}

func putTotals(c *sqldb.Conn, it history.Item) error {
	if it.Data == nil {
		return c.Exec("DELETE FROM usage_totals WHERE fleet = ? AND name = ?", it.Fleet, it.Name)
	}
	return c.Exec("INSERT OR REPLACE INTO usage_totals VALUES (?, ?, ?)", it.Fleet, it.Name, it.Data)
}
