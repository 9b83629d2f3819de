// Package faults breaks connections to a relay in many ways and checks that
// other clients are unaffected.
//
// It owns the tests of the kind "what if the network, a client or the process
// fails": connections killed in the middle of a frame, a chunk or a head,
// half-closes, resets, stalls, floods, herds that reconnect at once, thousands
// of slow heads, publishers that vanish, kills of the relay itself, leaks, and
// a soak of any length. The relay runs in its own process, so that its memory,
// descriptors and goroutines can be counted, and so that it and its clients do
// not share one limit of descriptors.
//
// Its events come from internal/testrig/sealed. Its own driver is in
// driver_*_test.go:
//
//   - Consumer: a lean reader of a stream or a socket, for thousands at once.
//   - View: checks what one consumer receives. It fails at the first event that
//     is altered, repeated, out of order or silently missing.
//   - Fault: one way of misusing a connection; Faults has them all.
//
// The driver returns errors, and the tests judge them.
//
// Thread rule: a Consumer, View or Rand is used by one goroutine at
// a time, except that any goroutine may call Consumer.Reset and Close to end a
// read.
//
// Invariants:
//
//   - FAULTS-1: all randomness comes from a seed that a failing test prints.
//   - FAULTS-2: a gap in a view is an error unless the relay announced it
//     (replay-exhausted, shed), or a new boot id told that positions were
//     forgotten.
//   - FAULTS-3: every wait has a deadline.
//
// Specification: the AEP 0.1 relay contract, sections 7, 8, 15 and 16, and
// rules R14, R46, R47, R71, R78, R281, R334 and R473.
package faults
