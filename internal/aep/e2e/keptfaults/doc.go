// Package keptfaults checks kept questions over the wire, while real relays and NATS
// servers are killed, trimmed, restored and upgraded. It also has their benchmarks: see
// "make bench-approvals". It has tests only.
//
// Invariants, with a file and in a cluster:
//
//   - KEPTFAULTS-1: each key has one outcome, which all calls and all nodes report.
//   - KEPTFAULTS-2: an accepted answer is never lost, and a refused one never counts.
//   - KEPTFAULTS-3: at most one call gets an Allow.
//   - KEPTFAULTS-4: a question's events tell its outcome, and a repeat has the same bytes.
//   - KEPTFAULTS-5: a call takes only an Allow for the last round, from somebody whom its own
//     from lists and whose token is not revoked.
//
// A worker is a series of requests with one taker. The races kill workers at seeded
// moments. Some are processes, which get SIGKILL. The others only lose their connections,
// which costs far less.
//
// To repeat a race's plan, pass its seed with -kept.seed.
//
// Thread rule: the test's goroutine starts and stops all servers. Clients have their own
// goroutines, which the test waits for.
package keptfaults
