// Package usage keeps each fleet's totals of tokens and cost, for much longer than the log
// keeps the events.
//
// Package summary decides what an event adds, so that a resend or a twin counts once. This
// package adds that up under names and times. It does no I/O: it makes and takes items.
//
// # Days
//
// A [FleetTotals] files an event under the UTC day of its arrival, and notes inside that day when it
// happened: up to seven days earlier, by the hour. So late usage changes only today's data,
// and every day covers one stretch of the log. A day has the [TimedPlace] of the last event that
// it has counted, so the log can be read again from anywhere.
//
// A day has a line for each combination of names, and a line has a cell for each time. Only a
// day that is being written is unpacked (lines.go). It is stored in two forms:
//
//   - Pages (page.go) have everything. Version 1.1.0 neither reads nor overwrites them.
//   - The outline (outline.go) is the same day as 1.1.0 stores it: the same sum, without
//     times, and with few lines. It lets 1.1.0 run beside this version or after it.
//
// What 1.1.0 adds to an outline is the difference between that and the pages. The day absorbs
// it as usage of the whole day of arrival, and calls that part of its weight vague.
//
// # Two copies of a day
//
// Copies meet when a relay loads a checkpoint, when two relays share a file, and when a
// cluster's nodes read their bucket. One rule decides (merge.go): compared at the same place
// in the log, the copy with more weight knows more.
//
// For example, nodes A and B have counted events 1 to 100. A is killed, and the stream drops
// 101 to 900. A returns, loads its 100 from the bucket, and counts 901 to 950; it has a hole,
// and says so. B has written 1 to 940 meanwhile. A adds its own 941 to 950 to B's copy, finds
// that heavier than its own, and takes it. B's extent reaches past the hole, so A is complete
// again. Had A written first, B would have found that copy lighter, and replaced it.
//
// Rejected: letting the later timed place win, as 1.1.0 does, spreads the hole to every node. Adding
// up a share for each node, as a counter CRDT does, fails because all nodes count all events.
//
// # Files
//
//   - change.go: what an event adds, and when. receipt.go: what not to add again after a
//     summary was lost.
//   - day.go, fleettotals.go, nodetotals.go: one day, one fleet, all fleets. budget.go, memory.go: their memory.
//   - extent.go: since when the totals are complete.
//   - storage.go: the items of a checkpoint. bucket.go: those of a cluster's bucket.
//
// Thread rule: any goroutine. The mutex of [NodeTotals] is taken before that of a [FleetTotals].
//
// Invariants:
//
//   - USAGE-1: a stored outline is never older than a stored summary. A summary ignores an
//     event that it has, so totals that lacked it would never get it.
//   - USAGE-2: a day's outline and its pages have the same sum.
//   - USAGE-3: a day's weight never falls: not by a move, by folding, or by a merge.
//
// The contract is docs/protocols/usage.md.
package usage
