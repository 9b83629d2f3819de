// Package usage keeps totals of tokens and cost for each fleet and UTC day.
//
// Package summary decides what an event adds, so that a resend or a twin counts once.
// This package adds that up under names, and knows no session.
//
//   - sheet.go: one day of one fleet, its bounds and its stored format.
//   - book.go: a fleet's days. Only the day that is being written is unpacked.
//   - books.go: all fleets, how long days are kept, and since when they are complete.
//   - storage.go: the items of a checkpoint.
//
// The items outlast their checkpoint. Each day remembers the last event that it has
// counted, so the log can be read again from anywhere.
//
// Thread rule: any goroutine. The mutex of [Books] is taken before that of a [Book].
//
// Invariants:
//
//   - USAGE-1: stored totals are never older than a stored summary. A summary ignores an
//     event that it has, so totals that lacked it would never get it.
//
// The contract is docs/protocols/usage.md.
package usage
