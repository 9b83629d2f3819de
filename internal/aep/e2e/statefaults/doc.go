// Package statefaults compares the rows of real relays with a model, while their log is
// trimmed and restored, their checkpoint is damaged, and they are stopped and killed. It
// also runs the released programs on the same logs. It has tests only.
//
// Invariants, with either log:
//
//   - STATEFAULTS-1: each node's row of a session equals the model's, or says that it is
//     incomplete.
//   - STATEFAULTS-2: a row is incomplete or missing only after a real loss: a restore, or
//     a trimmed log without a usable checkpoint.
//   - STATEFAULTS-3: once a deletion is erased, no file of history.db has the session's
//     text.
//   - STATEFAULTS-4: a replay after a restart gives what it gave before, or marks a gap.
//   - STATEFAULTS-5: without a real loss, each node's totals of usage equal the model's,
//     deleted sessions included. A session and its paired OpenTelemetry session
//     count once.
//   - STATEFAULTS-6: an erased fleet stays gone, whichever version opens the log.
//   - STATEFAULTS-7: during a rolling upgrade and the way back, a subscriber with a cursor
//     gets every acknowledged event once, and in the same order as all others.
//
// To repeat a run's steps, pass its seed with -state.seed.
//
// Thread rule: one goroutine drives all relays of a test. The clients of a load have
// their own goroutines, which the test waits for.
package statefaults
