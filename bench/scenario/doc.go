// Package scenario defines the AEP benchmark suite's loads as data and runs
// them. The relay and each rival run in separate processes and face the same
// client.
//
// A [Scenario] is a set of consumers and a sequence of loads over their
// connections. A round runs it against each target back to back, so that other
// work on the machine affects all targets alike.
//
// With [Scenario.TLS], each server gets a certificate from a new authority, and
// the client verifies it.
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
// Thread rule: a run belongs to the goroutine that calls [Run].
package scenario
