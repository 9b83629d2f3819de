// Package summary says what a session's events mean. It is the one place that decides
// a session's state, and the one that encodes a row.
//
// It knows no socket, loop or grant, and does no I/O. A [Set] has a [Table] for each
// fleet, and a table has a summary for each session, which outlives the session's
// buffer. A summary folds events that may come in any order and more than once:
//
//   - activity.go, toolcalls.go: open runs, questions and calls, and from them the state.
//   - repeats.go: an open question keeps its first text, and notes a conflict or a new name.
//   - facts.go, usage.go: names, tokens and cost. totals.go: what those add to the totals over time.
//   - owner.go: a session's owner and holder. The first event in the log decides.
//   - heard.go, stale.go, reruns.go: whether the session's source is alive, and still waits for answers.
//   - claims.go, lists.go, people.go, window.go: which summaries and rows go first when
//     there are too many.
//   - reported.go: all that sets apart a session that only reports. See [Origin].
//
// With a history, a table notes what has changed, and turns summaries into items of a
// checkpoint and back (storage.go, format.go). Adding an event that a loaded summary
// already has changes nothing. loss.go decides when a summary may be incomplete.
//
// A [Description] is what a list shows, and a [Row] what a watch sends. While somebody
// watches, whatever may change a row notes its session (changes.go). A list finds its
// summaries through an index (index.go) of memory (matching.go) and of the catalog (catalogindex.go).
//
// Thread rule: any goroutine, unless a method says otherwise. Each table has one
// mutex, under which nothing else is locked.
//
// Invariants:
//
//   - SUMMARY-1: an event that is stored at or before a summary's latest write changes nothing.
//     So the log can be read again from any place (DERIVED-1).
//   - SUMMARY-2: a resend adds nothing to a session's count of events, or to its usage. Its
//     position tells it, or its id if the session only reports. The memory for both is bounded.
//   - SUMMARY-3: a session's owner and holder come from its first event in the log, under the
//     setting with which that was admitted. So nodes with different settings agree on them.
//   - SUMMARY-4: a twin and its adapter's sessions report the same work, so each adds to the
//     totals only what goes beyond the other half. Their rows stay apart.
//   - SUMMARY-5: with a catalog, a summary that leaves memory for lack of room can still be
//     found: in the catalog, or among those that wait to be saved. If too many wait, the table
//     notes the loss, and the session's next summary is incomplete.
//   - SUMMARY-6: the stored format gains no field, because version 1.1.0 would take that for
//     damage. What is new goes where that version reads past it, as in repeats.go.
//   - SUMMARY-7: a Row never changes once it is made, so loops share it without a lock.
//   - SUMMARY-8: after its first event, a summary gains no common attribute. So an index needs
//     no update, and its candidates are tested against the summary as it is now.
//
// The contracts are docs/protocols/cursor.md, section 3, and aep-sessions.md.
package summary
