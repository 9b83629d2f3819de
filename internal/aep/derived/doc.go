// Package derived owns what a relay derives from its log and keeps in checkpoints: the
// summaries, the totals of usage, and the ids from OpenTelemetry.
//
// # The problem
//
// All of it is a fold of the log, but the log cannot always make it again. Retention trims
// events that a waiting question or last month's totals still rest on, a deletion erases
// events that stay counted, and reading the whole log would make a start slow. So the fold
// is saved in a checkpoint, which may become the only copy of what it says.
//
// A checkpoint is no snapshot. A save takes many parts, events go on between them, and a
// relay may die after any part. Relays that share a file also share its checkpoint, and each
// has read the log to another place. So the items are of different ages, and the mark only
// says that none is older than it. Whatever a relay finds, each event must count once, or
// the state must say that it is incomplete.
//
// The hub holds the state and adds each event to it; packages summary and usage know what an
// event means. A [State] decides everything else:
//
//   - open.go: the one start, with or without a checkpoint. latest.go chooses the summaries
//     that it loads from the archive.
//   - state.go: what precedes and follows the records that the store's sink applies.
//   - loss.go: the one way in which missing events are told, and whom each cause reaches.
//   - checkpoint.go: the items to save, and loading them.
//   - totals.go: when totals are loaded, taken from another relay, or counted again (recount.go).
//   - bucket.go: when a cluster's node reads and writes the totals that outlast its stream.
//   - archive.go: summaries for which memory has no room.
//   - upkeep.go, shrink.go: erasing summaries for their age, or for the archive's size.
//
// It knows no loop, socket or reader, and appends nothing to the live window.
//
// # Invariants
//
//   - DERIVED-1: an event counts once, however often the log is read. A start reads on from
//     the mark, so it meets events that newer items have. A summary and a day of totals each
//     know how far they reach, and skip those. The ids are cut back to the mark.
//   - DERIVED-2: totals in memory are never older than a summary in memory. A summary adds
//     nothing for an event that it has, so totals that lacked the event would never get it.
//     A save keeps that order (USAGE-1). Whoever loads a summary that may be ahead of this
//     relay reads the stored totals after it.
//   - DERIVED-3: no loss is silent. Events of the log that will never be applied go through
//     [State.Lose] before any later event is applied.
//   - DERIVED-4: totals outlast their checkpoint. A start loads them even if it can use nothing
//     else, and a new read-back of the same log keeps those in memory.
//   - DERIVED-5: an event never begins a second summary beside a stored one. A summary that is
//     not in memory is recalled before its session's next event, and with it its twin, which
//     reports the same usage. If that fails, the new summary is marked as incomplete.
//
// # Thread rule
//
// The journal calls a State through the store's sink, one call at a time. Only Upkeep and
// SyncBucket may overlap those, and never Open. The store calls Recall and SeekOwner under the lock with
// which it applies records. Any goroutine may call TableOf, ReadArchive and ExpireTotals.
// All but the last may read the archive, so no loop calls them.
//
// The contracts are docs/protocols/checkpoints.md and usage.md.
package derived
