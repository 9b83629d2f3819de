// Package syncfaults tests the real program's sync surface under faults: random
// kills, a full disk, a database locked by another process, and deleted or
// damaged files. It has tests only.
//
// Specification: the sync relay's contract, rules S4, S21, S25, S27, S29, S34,
// S42, S48 and S49, hard cases 19 and 43.
//
// Invariants, checked after each restart:
//
//   - K1: what was acknowledged is there with the same bytes, unless a rule
//     deleted it (S25).
//   - K2: an unacknowledged push is stored completely or not at all (S21).
//   - K3: new numbers lie above every one that was seen before, and cursors that
//     were given out stay valid (S27, S34).
//   - K4: an owner whose close was acknowledged stays closed (S42).
//   - K5: the invariants of the database hold (S49).
package syncfaults
