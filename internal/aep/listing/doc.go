// Package listing answers questions about sessions: once, or as a stream of rows.
//
// [Queries] makes the session list (sessions.go, since.go, sincepage.go), a session's last events
// (lastevents.go) and the list of sockets (connections.go) on demand, off the loops, in a
// [Queue] for each fleet (query.go). A list chooses its page through the indexes of the
// summaries and the buffers, and only then asks other nodes for those sessions' claims.
//
// A [Watcher] is a fanout.Mirror of the sessions' rows. A row is a summary with its
// session's claim (rows.go). While there are watchers, one goroutine (watchtick.go)
// compares changed sessions with the rows last sent (watchtable.go), and appends the
// differences to the log (watchentry.go), a few at a time and the fleets in turn
// (watchturn.go). It alone appends rows, so its tables and the log's next position form a
// snapshot. During an [Outage], snapshots say that they are outdated.
//
// A watch costs what it selects. A row has a key for its name, for each of its values, and
// for each attribute common to its events. The watch's filters and its grant's require sets
// of those keys. A changed row finds its watches in the loops' index of filters, and a
// snapshot finds its rows in the postings of a fanout.Table. Keys only yield candidates:
// [RowSelector.Match] decides. Loops build a block's postings after readers have scanned it
// twice in vain, so a lone viewer or a viewer of all rows builds none. A filter with more
// values than are worth looking up tests each row, a block or two in a step, in turn with
// the other readers.
//
// An [Overview] has the operator's figures.
//
// It parses no request and writes no header, and package summary decides what a row says.
//
// Thread rule: a Watcher belongs to its loop. Queries block, so no loop runs them.
//
// The contracts are docs/protocols/aep-sessions.md and cursor.md, section 3.
package listing
