// Package listing lists sessions, either once (a query) or as a stream of changes (a watch).
//
// # The problem
//
// A dashboard wants the state of thousands of sessions, and thousands of dashboards may be open.
// Building a list is too slow for an event loop, and must not hold up publishers or the lists
// of other fleets (tenants). A watcher needs a snapshot and then every later change, with none
// missed or repeated. Its cost should depend on the sessions that it selects, not on all.
//
// # How it works
//
//	query: request --> its fleet's Queue --> summaries, buffers, history --> one page
//
//	watch: changed sessions --> rows --> compare with the rows last sent
//	                                            |                  |
//	                                        snapshots         differences
//	                                            v                  v
//	                                         Watcher <----- the engine's log
//
// [Queries] builds the session list (sessions.go, since.go, sincepage.go), a session's last
// events (lastevents.go) and the list of sockets (connections.go). Each query runs on its own
// goroutine, and takes turns through its fleet's [Queue] (query.go). A list chooses its page
// through the indexes of the summaries and the buffers, and only then asks the other nodes
// which of those sessions they have claims on.
//
// A row is what a watcher sees of one session: its summary, and whether a socket claims it
// (rows.go). While there are watchers, one goroutine runs this loop (watchtick.go):
//
//	once a tick, or at once if a question has changed:
//		fetch the names of the changed sessions
//	for each fleet in turn, a few sessions at a time (watchturn.go):
//		compare each session's row with the one last sent (watchtable.go)
//		append the difference to the log (watchentry.go)
//	for each request for a snapshot whose tables are up to date:
//		give its Watcher the tables' rows and the log's next position
//
// The engine delivers the snapshot, and then the changes from that position on, to each
// [Watcher] as a fanout.Mirror. During an [Outage], snapshots say that they are outdated.
//
// A change to a question does not wait for the tick. So each question costs two writes to every
// watcher that sees it: one when it is asked, and one when it ends.
//
// # Watches with a filter
//
// A row has an index key for its name, for each of its values, and for each attribute that all
// its events have in common. A watch's filters, and its grant's, require sets of those keys. A
// changed row finds its watches through the loops' index of filters. A snapshot finds its rows
// through the inverted index (postings) of a fanout.Table. Keys only yield candidates, and
// [RowSelector.Match] decides.
//
// The loops build the index for a block of rows only after readers have scanned the block twice
// without a match, so a single viewer, or a viewer of all rows, causes none to be built. A
// filter with too many values to look up tests every row instead. It does so one or two blocks
// at a time, taking turns with the other readers.
//
// # Invariants
//
//   - Only one goroutine appends rows. So its tables, together with the log's next position,
//     form a consistent snapshot.
//   - A Watcher belongs to its loop. Queries block, so they never run on a loop.
//
// An [Overview] has the operator's figures. The package parses no request and writes no header,
// and package summary decides what a row says.
//
// The contracts are docs/protocols/aep-sessions.md and cursor.md, section 3.
package listing
