// Package aepwsload benchmarks the aepws surface. It measures the cost of a
// delivery compared with the same relay's aep surface, acknowledged events per
// second with and without group commit, the cost of heartbeats, and the speed
// of a long replay and its effect on live subscribers.
//
// The relay runs in a separate process and is measured by its CPU clock.
// Compared variants alternate within one run, and each figure is the median
// over the rounds. Only the comparison of commit sizes uses an in-process
// store.
//
// Thread rule: Run uses goroutines of its own and returns when these have ended.
// The types belong to one goroutine.
//
// Invariants:
//
//   - AEPWSLOAD-1: each subscriber gets what it must get, in order and once, or
//     the run fails. No figure comes from a run that lost an event.
//   - AEPWSLOAD-2: the numbers of acknowledged events rise on each connection,
//     and those of all connections together are dense, or the run fails.
//   - AEPWSLOAD-3: the event sizes on the two surfaces differ by at most 1.5
//     percent, or the run fails. Otherwise their costs would not be comparable.
//
// B rules are those of the aep-0.1 WebSocket binding's contract.
package aepwsload
