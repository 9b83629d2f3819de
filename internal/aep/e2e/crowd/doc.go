// Package crowd tests many readers that return at once, each with its own cursor and filter.
// Package engine/postings explains how the relay serves them.
//
// The relays run in the test's process, on a real SQLite file or NATS server. Their loops and
// sockets are simulated, so a test can stall a socket at any byte and open 100,000 of them.
//
//   - The model compares what each reader gets with a naive filter of all that was
//     acknowledged. -crowd.seed repeats its steps, but not the timing of the history's goroutines.
//   - The test of cost counts the batches that are read, the lookups in postings, and the events
//     that are tested.
//   - BenchmarkReturn compares the CPU time for each reader at two sizes.
package crowd
