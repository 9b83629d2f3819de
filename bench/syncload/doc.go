// Package syncload benchmarks the sync surface: pushes with and without group
// commit, pulls, blob chunks, long-polling devices, and their effect on the
// same relay's aep surface.
//
// The relay and the AEP prober run in separate processes. The load is
// closed-loop: each device has one request in flight on a keep-alive
// connection. Compared variants alternate within one run, and each figure is
// the median over the rounds.
//
// Thread rule: Run uses goroutines of its own and returns when they have ended.
package syncload
