package historystore

import (
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Items of the kind ItemTotals have a table of their own, because version 1.1.0 empties the
// checkpoint's table of all kinds but ItemUsage. Like that table, it is no part of the schema's
// version, and has a rowid so that its pages are scrubbed. The first such item creates it.
const createTotals = `
CREATE TABLE IF NOT EXISTS usage_totals (fleet TEXT NOT NULL, name TEXT NOT NULL, data BLOB NOT NULL);
CREATE UNIQUE INDEX IF NOT EXISTS usage_totals_keys ON usage_totals (fleet, name);
`

// Clear keeps the rows of both queries, so a damaged column must not make them unreadable for good.
const (
	usageColumns = "CAST(fleet AS TEXT), CAST(name AS TEXT), 0, 0, 0, 0, CAST(data AS BLOB)"
	selectUsage  = "SELECT 6, " + usageColumns + " FROM checkpoint WHERE kind = 6"
	selectTotals = "SELECT 7, " + usageColumns + " FROM usage_totals WHERE true"
)

// Usage implements history.Catalog.
func (l *Log) Usage(fleet, from, before string) ([]history.Item, error) {
	return l.usageItems(" AND fleet = ?1 AND name >= ?2 AND name < ?3", fleet, from, before)
}

// usageItems reads both kinds in one statement, so that no save of another relay comes between.
func (l *Log) usageItems(condition string, args ...any) ([]history.Item, error) {
	items, err := l.items(selectUsage+condition+" UNION ALL "+selectTotals+condition, args...)
	if isMissingTable(err) {
		return l.items(selectUsage+condition, args...)
	}
	return items, err
}

// endsTotals reports whether an item removes the totals' extent, which goes only with all of them (R2307).
func endsTotals(it history.Item) bool {
	return it.ItemKey == history.ItemKey{Kind: history.ItemUsage} && it.Data == nil
}

func isMissingTable(err error) bool {
	return err != nil && strings.Contains(err.Error(), "no such table")
}

func putTotals(c *sqldb.Conn, it history.Item) error {
	put := func() error {
		if it.Data == nil {
			return c.Exec("DELETE FROM usage_totals WHERE fleet = ? AND name = ?", it.Fleet, it.Name)
		}
		return c.Exec("INSERT OR REPLACE INTO usage_totals VALUES (?, ?, ?)", it.Fleet, it.Name, it.Data)
	}
	if err := put(); !isMissingTable(err) {
		return err
	}
	if err := c.Script(createTotals); err != nil {
		return err
	}
	return put()
}
