package syncstore

import "github.com/sluice-relay/sluice/internal/lib/sqldb"

// request is one unit of work for the writer.
type request interface {
	// apply does the work, or its next slice, inside the open savepoint. After a
	// failed transaction it is called again from the same state. more asks for
	// another slice in a later transaction.
	apply(w *writer) (more bool, err error)
	// committed is called after the last apply has been committed.
	committed(w *writer)
	// answer ends the request. It is called once, with no transaction open.
	answer(w *writer, err error)
	// bytes returns the size that counts against the queue's limit.
	bytes() int64
}

// queue holds the writer's requests. Each counts against the limits until it is
// answered, which includes all its slices.
type queue = sqldb.Queue[request]
