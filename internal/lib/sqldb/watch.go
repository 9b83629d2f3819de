package sqldb

// Watch tells a poller whether a database may have changed, for far less than a read costs.
// One goroutine at a time; a DB may have any number of them.
//
// SQLite's data_version compares only within one connection, and a poll gets any of the read
// connections. So each of those remembers its last version, and adds to DB.changes if it finds
// another. Whichever connection a poll gets, it has either counted the latest commit since the
// previous poll, or counts it now. The price is that each connection reports a commit once.
type Watch struct {
	db   *DB
	seen uint64 // of db.changes, which is at least 1 after a look
}

// Watch returns a Watch whose first call of Changed reports true. Any goroutine.
func (d *DB) Watch() *Watch { return &Watch{db: d} }

// Changed reports false only if nobody, in any process, has committed since the previous call
// began. So call it before the read that it guards. After an error it reports true, and leaves
// the error to that read.
func (w *Watch) Changed() bool {
	err := w.db.Read(func(c *Conn) error {
		version, err := c.Int("PRAGMA data_version")
		if err == nil && (!c.hasVersion || version != c.version) {
			c.version, c.hasVersion = version, true
			w.db.changes.Add(1)
		}
		return err
	})
	previous := w.seen
	w.seen = w.db.changes.Load()
	return err != nil || w.seen != previous
}
