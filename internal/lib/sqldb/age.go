package sqldb

import (
	"database/sql"
	"errors"
	"time"
)

// clockSlack is how far a clock may step back before rows count as misdated.
const clockSlack = time.Minute

// StoredBy returns a time by which a row of a log was stored, in Unix
// milliseconds. That is its own date, unless a wrong clock has put it in the
// future: then it is the date of a later row, which cannot be older. query selects
// the date of the first row from a number on.
func (c *Conn) StoredBy(query string, number, date int64, now time.Time) (int64, error) {
	// The steps double, because all rows are in the future while the clock is behind.
	for step := int64(1); date > now.Add(clockSlack).UnixMilli(); step *= 2 {
		if err := c.Row(query, []any{number + step}, &date); errors.Is(err, sql.ErrNoRows) {
			break
		} else if err != nil {
			return 0, err
		}
	}
	return date, nil
}
