// Package faults tests the real program's firehose under faults: random
// kills, alone and in a chain of relays, deleted, outdated or damaged state, a
// full disk, and a thousand stalled consumers. It has tests only.
//
// Specification: the repository event stream's contract, rules F19 to F28, F31
// to F37, F43 to F49, F53 to F67, hard cases 5, 8 to 11, 18, 24, 33, 37 and 42.
//
// Invariants, under any fault:
//
//   - FIREHOSEFAULTS-1: no number is assigned twice, and numbers ascend across
//     restarts, both in publish responses and in delivered frames (F25).
//   - FIREHOSEFAULTS-2: between restarts a consumer receives consecutive
//     numbers, except for those of notices (F72). If its cursor may have missed
//     frames, it is told so first (F20 to F23, F27).
//   - FIREHOSEFAULTS-3: a relay that follows an upstream neither repeats nor
//     loses a commit, however often the upstream is killed (F63, F64).
//   - FIREHOSEFAULTS-4: a commit is never delivered before it is durable in its
//     producer's log (F43).
//
// FIREHOSEFAULTS-3 holds if, before a kill, the follower was connected and had
// been sent what the killed relay's stored cursor covers; that cursor trails by
// half of FIREHOSE_CURSOR_PERSIST_MS. So the chain test kills either before a
// first cursor can have been stored or once the follower has caught up.
//
// SLUICE_KILLS sets the number of kills per test; see "make kills".
//
// Thread rule: each test waits for the goroutines that it starts.
package faults
