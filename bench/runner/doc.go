// Package runner runs every benchmark of the suite.
//
// A [Benchmark] is a small value: its loads, the servers that each load is put on, and how the
// figures are shown. [Run] does the rest:
//
//	for each round, in the reverse order of the round before:
//		for each load, and each of its servers:
//			start the server (package server)
//			Load.Open connects the clients
//			its Play measures, and records the figures in the Trial
//			stop the server
//
// Servers alternate because the speed of a shared machine drifts, so only figures of one round
// can be compared. A step during which the hypervisor took much of the time is repeated.
//
// It never formats a figure, which package results does, and knows no protocol.
//
// Thread rule: Run calls Open and Play on its own goroutine. Only that may use a Trial.
//
// Invariants:
//
//   - RUNNER-1: a server that is missing or fails gets a note, and the others go on. The run
//     fails only for the relay.
//   - RUNNER-2: an interrupted run returns what it has measured, and leaves no process behind.
package runner
