// Package summary says what a session's events mean. It is the one place that decides
// a session's state, and the one that encodes a row.
//
// # The problem
//
// People want to see which sessions are working, which wait for an answer, and what each has
// cost. The events that say so may have left the session's buffer long ago. They may also arrive
// out of order, more than once, or from somebody other than the session's owner. So the relay
// keeps a small summary of each session, which must be right in all those cases, in bounded memory.
//
// # How it works
//
// A [Set] has a [Table] for each fleet, and a table has a summary for each session. The package
// knows no socket, event loop or grant, and does no I/O.
//
//	event --> Table.Add --> summary --> Row, which a watch sends
//	              |            |------> Description, which a list shows
//	              v            +<-----> item of a checkpoint
//	    change to the usage totals
//
// For each event, [Table.Add] does this:
//
//	stop if the summary already has this record of the log
//	stop if the event is from somebody other than the session's owner
//	find or create the summary, and check whether it may lack earlier events
//	update its names, open runs, questions and tool calls
//	unless the event is a resend, count it and work out what it adds to the totals
//	mark the summary as unsaved, and its row as changed (changes.go)
//	if the summaries are over their memory limit, evict some
//
// activity.go and toolcalls.go derive the state, facts.go the names, and usage.go the tokens
// and cost. heard.go, stale.go and reruns.go say whether the session's source is alive, and
// still waits for answers. restart.go leaves out the work of a program that has restarted.
//
// # Late and repeated events
//
// The state follows from the events' positions, not from their order of arrival (activity.go).
// The exception is an open question, which keeps the first text that arrived, and flags a
// different text or a later change of the session's names (repeats.go).
//
// # Two publishers start one session
//
// The first event in the log decides the session's owner and, if it is exclusive, its holder:
// the only publisher that it accepts. Events from anybody else change nothing (owner.go).
//
// # Sessions from OpenTelemetry
//
// A session that "only reports" is made from OpenTelemetry exports. The relay numbers its
// events, and it takes no commands (reported.go, [Origin]). It may be paired with the adapter's
// sessions for the same work, and the usage totals then count that work once (totals.go).
//
// # Too many sessions
//
// A fleet's people share its memory and its rows fairly. Sessions that have an open question, or
// that an agent's socket claims, are evicted last (claims.go, lists.go, people.go, window.go).
// With a catalog, which is a checkpoint whose items can be read one by one, an evicted summary
// stays on disk and is loaded on demand. A list finds its summaries through an index (index.go)
// of memory (matching.go) and of the catalog (catalogindex.go).
//
// # Restarts and lost events
//
// With a history, a table tracks what has changed, and converts summaries to items of a
// checkpoint and back (storage.go, format.go). Adding an event that a loaded summary already
// has changes nothing. loss.go decides when a summary may be incomplete.
//
// # Invariants
//
//   - SUMMARY-1: an event that is stored at or before a summary's latest write changes nothing.
//     So the log can be replayed from any place (DERIVED-1).
//   - SUMMARY-2: a resend adds nothing to a session's count of events, or to its usage. It is
//     recognized by its position, or in an OpenTelemetry session by its id. The memory for both
//     is bounded.
//   - SUMMARY-3: a session's owner and holder come from its first event in the log, under the
//     setting with which that was admitted. So nodes with different settings agree on them.
//   - SUMMARY-4: an OpenTelemetry session and the adapter's sessions that are paired with it
//     report the same work, so each side adds to the totals only what exceeds the other's.
//     Their rows stay apart.
//   - SUMMARY-5: with a catalog, an evicted summary can still be found: in the catalog, or among
//     those that wait to be saved. If too many wait, the table records the loss, and the
//     session's next summary is incomplete.
//   - SUMMARY-6: the stored format gains no field, because its readers would treat that as
//     damage. New data goes into existing fields, as in repeats.go.
//   - SUMMARY-7: a Row never changes once it is made, so event loops share it without a lock.
//   - SUMMARY-8: a session's common attributes, those with one value in all its events, can only
//     become fewer. So an index needs no update, and its possible matches are tested against the
//     summary as it is now.
//
// Any goroutine may call this package, unless a method says otherwise. Each table has one
// mutex, under which nothing else is locked.
//
// # Rejected designs
//
// Encoding a row with sonic is slower than appending its JSON by hand. To compare the two, run:
//
//	make microbench BENCH=Sonic PKG=./internal/aep/summary
//
// The contracts are docs/protocols/cursor.md, section 3, and aep-sessions.md.
package summary
