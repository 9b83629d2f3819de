package sqldb

import (
	"errors"
	"fmt"
	"time"

	"modernc.org/sqlite"
)

// Begin starts a transaction and takes the write lock at once, so that its
// reads stay valid until it commits. It may return ErrBusy.
func (c *Conn) Begin() error {
	err := c.Exec("BEGIN IMMEDIATE")
	if err != nil && !errors.Is(err, ErrBusy) {
		// A failed rollback may have left a transaction open.
		c.Rollback()
		err = c.Exec("BEGIN IMMEDIATE")
	}
	if c.afterBegin == nil {
		return err
	}
	if err = c.afterBegin(err); err != nil {
		c.Rollback()
	}
	return err
}

// Rollback ends the transaction, which SQLite may have ended itself.
func (c *Conn) Rollback() {
	_ = c.Exec("ROLLBACK") // "no transaction is active" is the good case
}

// DataVersion returns a number that changes with each commit of this connection, and when a
// transaction begins after a commit of any other. It costs far less than a query.
func (c *Conn) DataVersion() (version uint32, err error) {
	err = c.conn.Raw(func(driver any) (err error) {
		version, err = driver.(sqlite.FileControl).FileControlDataVersion("main")
		return err
	})
	return version, Classify(err)
}

// Transaction runs f between Begin and COMMIT; a failure leaves no trace. It
// returns how long the commit took.
func (c *Conn) Transaction(f func(*Conn) error) (took time.Duration, err error) {
	if err := c.Begin(); err != nil {
		return 0, fmt.Errorf("begin: %w", err)
	}
	if err := f(c); err != nil {
		c.Rollback()
		return 0, err
	}
	began := time.Now()
	if err := c.Exec("COMMIT"); err != nil {
		c.Rollback()
		return 0, fmt.Errorf("commit: %w", err)
	}
	return time.Since(began), nil
}
