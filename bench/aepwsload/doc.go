// Package aepwsload has the benchmarks of the aepws surface.
//
// [Benchmark] measures the cost of a delivery beside the aep surface's,
// acknowledged events per second with and without group commit, the cost of
// heartbeats, and the speed of a long replay and its effect on live subscribers.
//
// Package load holds the many subscribers. Publishers that check their
// acknowledgements, and the reader of a replay, have a connection each.
//
// Thread rule: a load's goroutines end before it returns. The types belong to
// one goroutine.
//
// Invariants:
//
//   - AEPWSLOAD-1: each subscriber gets what it must get, in order and once, or
//     the run fails. No figure comes from a step that lost an event.
//   - AEPWSLOAD-2: the numbers of acknowledged events rise on each connection,
//     and those of all connections together are dense, or the run fails.
//   - AEPWSLOAD-3: the event sizes on the two surfaces differ by at most 1.5
//     percent, or the run fails. Otherwise their costs would not be comparable.
//
// B rules are those of the aep-0.1 WebSocket binding's contract.
package aepwsload
