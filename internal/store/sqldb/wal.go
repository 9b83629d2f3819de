package sqldb

import (
	"errors"
	"fmt"
	"time"
)

// EnableWAL switches the database to a write-ahead log. It retries for the
// connection's busy timeout: when two processes switch a new file at once, SQLite
// fails one of them without waiting.
func (c *Conn) EnableWAL() error {
	busyMillis, err := c.Int("PRAGMA busy_timeout")
	if err != nil {
		return err
	}
	for end := time.Now().Add(time.Duration(busyMillis) * time.Millisecond); ; time.Sleep(5 * time.Millisecond) {
		var mode string
		err := c.Row("PRAGMA journal_mode = WAL", nil, &mode)
		if err == nil && mode != "wal" {
			return fmt.Errorf("no write-ahead log on this file system: journal mode is %s", mode)
		}
		if !errors.Is(err, ErrBusy) || time.Now().After(end) {
			return err
		}
	}
}
