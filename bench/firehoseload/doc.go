// Package firehoseload benchmarks the firehose. It measures the cost of a
// delivery compared with bare write(2) calls (the floor), the effect of stalled
// consumers on the others, and the ingest rate from an upstream host.
//
// The relay, the floor and the upstream host run in separate processes.
// Compared variants alternate within one run, and each figure is the median
// over the rounds. All frames have the same length, so their length, number and
// bytes can be checked as they are read.
//
// Thread rule: Run, Floor and Source use goroutines of their own and return when
// these have ended. The types belong to one goroutine.
//
// Invariants:
//
//   - FIREHOSELOAD-1: a consumer's frames have the numbers first, first+1, ...
//     without a gap, or the run fails. No figure comes from a run that lost a
//     frame.
//   - FIREHOSELOAD-2: while it is measured, the floor only writes each
//     requested blob in full to each consumer.
//
// Rules are cited as F1 to F71 of the stream's contract.
package firehoseload
