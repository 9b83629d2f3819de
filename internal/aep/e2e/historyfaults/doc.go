// Package historyfaults kills real relays and NATS servers under load, while
// publishers, followers and agents move between the nodes through a proxy. It also
// has a disk lose a relay's writes. It has tests only.
//
// Invariants of the kills, with either log:
//
//   - HISTORYFAULTS-1: every event acknowledged by a 202 or a pong reaches every
//     follower, and every node replays it after a restart (R803, R804).
//   - HISTORYFAULTS-2: all followers get live events in one order. A replay keeps
//     the order of each session (R801, R171).
//   - HISTORYFAULTS-3: the boot ID never changes (R804).
//   - HISTORYFAULTS-4: no command is delivered twice (R816).
//
// SLUICE_KILLS sets the number of kills per test; see "make kills".
//
// Thread rule: each test waits for the goroutines that it starts.
package historyfaults
