// Package publishfaults sends events through each of our publishers to a real relay
// that stops, is killed, is not there yet or limits their rate. It has tests only.
//
// Invariants, with a history:
//
//   - PUBLISHFAULTS-1: the log has every event, and no publisher reports a refusal
//     (R2420).
//   - PUBLISHFAULTS-2: the log has each session's events in order (R2421).
//
// Thread rule: each test waits for the goroutines that it starts.
package publishfaults
