// Package stream provides two append-only sequences with consecutive positions
// and bounded retention. A Log holds entries: events with their encoded frames.
// A Ring holds frames that carry a protocol's own numbers, and keeps a frame
// beyond its bounds while an open stream has yet to send it.
//
// It knows no protocol: an event is opaque and only says how it is indexed and
// how its frames are built. It does no I/O and starts no goroutine.
//
// Thread rule: appending, and joining a ring, take a mutex; reading does not.
// Entries and frames are immutable once appended, and the garbage collector
// frees them. An entry's derived frames are built once under its own lock, and
// dropped when it leaves the window. They are a cache that no bound counts, so an
// owner that lacks memory calls Log.DropFrames. A withdrawn entry, such as one of a
// deleted session, keeps its place in the window.
//
// The frames of a large entry are shared even after it has left the window, for as long as any
// reader uses them. See LargeFrames, which serves other sources of large events too.
//
// Readers that are catching up share an inverted index (postings) for each block of a
// Log, to skip the entries that do not match. See block.go and package postings.
//
// Invariants:
//
//   - STREAM-1 (CORE-1): positions are consecutive and never reused within a
//     run; oldest <= next.
//   - STREAM-2 (CORE-3): a frame's bytes never change after append.
//
// Rejected designs:
//
//   - Reading the next entries that leave a Log ahead of time: no measurable gain.
//   - Keeping derived frames only for the newest entries: a loop may lag by half the
//     window, and large events for many filters then cost three times as much.
package stream
