package aepwsstore

import "github.com/sluice-relay/sluice/internal/lib/sqldb"

// request is one unit of work for the writer.
type request interface {
	// apply does the work in the open transaction. After a failed transaction it
	// is called again from the same state. If it returns an error that is not
	// SQLite's, it has changed nothing.
	apply(w *writer) error
	// answer ends the request. It is called once, with no transaction open.
	answer(err error)
	// bytes returns the size that counts against the queue's limit.
	bytes() int64
}

// queue holds the writer's requests. Each counts against the limits until just
// before it is answered.
type queue = sqldb.Queue[request]
