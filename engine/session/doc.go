// Package session owns the session buffers: per session the last events, in
// the order of their sequences, for consumers that resume. It is the step
// between admitting an event and appending it to the log.
//
// It knows no protocol: a session is a string, an event is a stream.Entry with
// a Sequence, and two events are the same when their opaque 16-byte keys are.
// It does no I/O, and calls nothing of a protocol except an event's AppendKeys and
// the functions that it is given. Several Buffers may share one log.
//
// Readers with filters share an index of the held entries, so that each looks only
// at its candidates (R3130). The package's only timer drops that index.
//
// Specification: the relay contract, sections 7 (R160 to R175) and 8 (R190,
// R192, R193), R423 for a replay that trimming overtakes, R470, R471 and R473
// for what things cost.
//
// Thread rule: every method of Buffers may be called by any goroutine. A Replay
// (one session, by sequence) or a Merge (several, by arrival) belongs to one
// reader.
//
// Locks, in this order, and no more than three at a time:
//
//	Buffers.evict -> shard.mu -> log | record.mu | what Protect calls
//	index.mu -> shard.mu
//
// The alternatives are never held together. A new session is made, and an old one
// dropped, only with evict held; all else needs one shard's lock.
//
// Invariants:
//
//   - SESSION-1: an entry is appended to the log and put into its buffer under
//     one hold of its shard's lock. So a reader that read H = log.Next() and
//     then reads the buffers sees every held entry with Pos < H.
//   - SESSION-2: a buffer is ordered by (Sequence, Pos), strictly ascending.
//   - SESSION-3: a buffer loses its lowest entry only, or all of them. So while
//     an entry is held, no entry above it has been lost. Entries that never
//     arrived are another matter: see Buffers.NoteLoss.
//   - SESSION-4: the keys of a buffer are exactly those of the entries it
//     holds.
//   - SESSION-5: at no moment are there more than Config.Sessions sessions, nor
//     a session with more than Config.EventsPerSession entries.
//   - SESSION-6: a session's recency is the Pos of what was last written to it,
//     so recency is ingest order, exact across the shards.
//   - SESSION-7: a block of the index lists every entry of its span that is still
//     held, by SESSION-1. Entries are always read from the buffers, so trims and
//     deletions need not reach the index.
//
// Rejected designs:
//
//   - Reading ahead within each insert, or for the next 16 entries that leave:
//     neither gains beyond the noise. Warm, which knows a run of new keys, does.
package session
