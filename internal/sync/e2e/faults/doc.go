// Package faults tests the real program's sync surface under faults: random
// kills, a full disk, a database locked by another process, and deleted or
// damaged files. It has tests only.
//
// Specification: the sync relay's contract, rules S4, S21, S25, S27, S29, S34,
// S42, S48 and S49, hard cases 19 and 43.
//
// Invariants, checked after each restart:
//
//   - SYNCFAULTS-1: what was acknowledged is there with the same bytes, unless
//     a rule deleted it (S25).
//   - SYNCFAULTS-2: an unacknowledged push is stored completely or not at all
//     (S21).
//   - SYNCFAULTS-3: new numbers lie above every one that was seen before, and
//     cursors that were given out stay valid (S27, S34).
//   - SYNCFAULTS-4: an owner whose close was acknowledged stays closed (S42).
//   - SYNCFAULTS-5: the invariants of the database hold (S49).
package faults
