// Package faults tests the aepws surface of the real program under faults:
// random kills under load, a deleted or damaged log, a full disk, a second
// relay on the same directory, token rotation and stalled subscribers. It also
// runs the contract's hard cases that need a whole relay, over raw sockets. It
// has tests only.
//
// Specification: the binding's contract, rules B37, B38, B41, B43 to B45, B51 to
// B56, B58 to B62, hard cases 20, 21, 25 to 28, 31 to 34, 36 to 39 and 41.
//
// Invariants, under any fault:
//
//   - AEPWSFAULTS-1: a number seen in an acknowledgement or delivery always
//     refers to the same event, and a retained event has one number (B51, B55).
//   - AEPWSFAULTS-2: what was acknowledged or delivered is in the log after a
//     restart, unless retention took it (B55, B62).
//   - AEPWSFAULTS-3: a subscriber that resumes from its last cursor gets every
//     later event once, in order, with no unreported gap (B51, B52).
//   - AEPWSFAULTS-4: an event that is sent again because its answer was lost is
//     acknowledged and takes no second number (B56).
//
// SLUICE_KILLS sets the number of kills per test; see "make kills".
//
// Thread rule: each test waits for the goroutines that it starts.
package faults
