// Package firehoseload has the benchmark of the firehose.
//
// It measures the cost of a delivery beside bare write(2) calls (the floor of
// bench/rivals), the effect of stalled consumers on the others, and the rate at
// which an upstream host's stream is relayed.
//
// Each commit's record carries the marker of package load, which holds the
// consumers. The frames of a burst are posted at the same time, so the relay
// chooses their order. A frame therefore takes its place when the first consumer
// receives it, and all others must agree.
//
// Thread rule: the types belong to one goroutine. Only the upstream host has its own.
//
// Invariants:
//
//   - FIREHOSELOAD-1: each consumer gets each frame once, in the order of the
//     numbers that the publisher was told, or the run fails. No figure comes
//     from a step that lost a frame.
//   - FIREHOSELOAD-2: after each step, one more consumer reads its last frames
//     again. Their numbers and bytes must be those that were published.
//
// Rules are cited as F1 to F71 of the stream's contract.
package firehoseload
