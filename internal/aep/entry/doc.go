// Package entry turns AEP events into entries of the engine's log, and entries into
// frames.
//
// It owns what an entry holds (entry.go): the event, the key of its fleet and, with a
// history, its place. It also owns the forms in which readers get an entry (forms.go,
// frames.go), and the selectors that choose entries (selector.go). It keeps no state,
// and knows no grant or socket.
//
// The log also holds rows, which are no events. Code that reads it must expect that
// [EventOf] returns nil.
//
// Thread rule: any goroutine. An entry is immutable once it is appended.
//
// Rejected designs:
//
//   - Writing the fleet into each event when it is admitted: every reader's bytes and
//     the history would change.
//   - One allocation for an event and its entry: ingest gains 2 % at most, which is
//     within the noise.
//   - Huge pages for the heap: ingest gains about 8 %, but Go has no supported way to
//     ask for them. The kernel's transparent_hugepage setting decides.
package entry
