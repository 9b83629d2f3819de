// Package listing answers questions about sessions: once, or as a stream of rows.
//
// [Queries] makes the session list (sessions.go, sincepage.go), a session's last events
// (lastevents.go) and the list of sockets (connections.go) on demand, off the loops, in a
// [Lane] for each fleet (query.go).
//
// A [Watcher] is a fanout.Mirror of the sessions' rows. A row is a summary with its
// session's claim (rows.go). While there are watchers, one goroutine (watchtick.go)
// compares changed sessions with the rows last sent (watchtable.go), and appends the
// differences to the log (watchentry.go), a few at a time and the fleets in turn
// (watchturn.go). It alone appends rows, so its tables and the log's next position form a
// snapshot. During an [Outage], snapshots say that they are outdated.
//
// An [Overview] has the operator's figures.
//
// It parses no request and writes no header, and package summary decides what a row says.
//
// Thread rule: a Watcher belongs to its loop. Queries block, so no loop runs them.
//
// The contracts are docs/protocols/aep-sessions.md and cursor.md, section 3.
package listing
