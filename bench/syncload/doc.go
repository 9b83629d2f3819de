// Package syncload benchmarks the sync surface: pushes with and without group
// commit, pulls, blob chunks, long-polling devices, a device's first sync, and
// the effect of sync loads on the same relay's AEP surface. It also measures
// encryption, which needs no relay.
//
// [Benchmark] describes the loads, and package runner runs them. The relay and
// the AEP prober are separate processes. The load is closed-loop: each device has
// one request in flight on a keep-alive connection.
//
// Thread rule: each load uses goroutines of its own and returns when they have ended.
package syncload
