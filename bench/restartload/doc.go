// Package restartload measures a relay on a full SQLite history: its start after a
// stop and after a kill, how that grows with the log, looking up sessions, and the
// CPU time of an ingested event. A base, which is an earlier build, gets the same
// events in a log of its own.
//
// Each log is filled once, through the relay that later reads it, with the demo
// fleet's events and a few long-lived sessions that rarely write. The logs stay in
// the page cache if the machine has room for them.
//
// The benchmark "history" of package scenario shares [Log], [Starts], [Post] and [LookUp].
//
// Thread rule: everything runs on the runner's goroutine. One more generates events
// while they are posted.
package restartload
