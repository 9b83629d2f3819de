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
//   - heard.go, stale.go: whether the session's source is alive, and still waits for answers.
//   - claims.go, lists.go, people.go, window.go: which summaries and rows go first when
//     there are too many.
//   - reported.go: all that sets apart a session that only reports. See [Origin].
//
// With a history, a table notes what has changed, and turns summaries into items of a
// checkpoint and back (storage.go, format.go). Adding an event that a loaded summary
// already has changes nothing. loss.go decides when a summary may be incomplete.
//
// A [Digest] is what a list shows, and a [Row] what a watch sends. While somebody
// watches, whatever may change a row notes its session (changes.go).
//
// Thread rule: any goroutine, unless a method says otherwise. Each table has one
// mutex, under which nothing else is locked.
//
// The contracts are docs/protocols/cursor.md, section 3, and aep-sessions.md.
package summary
