// Package scenario has the benchmarks that put one kind of load at a time on the AEP surface:
// the [Suite] against the floors, and [TLSCost].
// Each is a value for package runner. All servers face the same client.
//
// A [Scenario] is a set of consumers and a sequence of loads over their connections. Each round
// of a load gives a [Result]. Its figures go to the runner.
//
// What is measured, and how:
//
//   - CPU of a server: its process's CPU clock, read by the client right
//     before the first and right after the last event that counts.
//   - Latency: from the intended time of an event, also when the client was
//     late with it, to each delivery.
//   - Memory per connection: the growth in resident memory from idle
//     connections, divided by their number.
//   - Allocations of the relay: its runtime's counter, minus the cost of a
//     scrape.
//   - Loss, repetition and disorder: each event carries its number, and each
//     consumer's events are checked against those that it must get.
//
// Thread rule: a benchmark serves one call of runner.Run.
package scenario
