// Package process runs a server in a child process, for tests and benchmarks.
// It owns starting the process, waiting until it is ready, its log, and stopping
// or killing it.
//
// A [Process] is any server: a relay, a rival or a proxy. A [Relay] also knows
// the addresses that the relay announced, and reads its metrics. [StartRelay] is
// the one way to start a relay in a process. Tests usually call it through
// testrelay.Run, which also ends the relay with the test.
//
// It never imports a package of the relay, so it can run any version of the
// program. It never imports testing: it returns errors, and package testrelay
// turns them into failed tests.
//
// Thread rule: any goroutine may use a Process or a Relay.
//
// Invariants:
//
//   - PROCESS-1: every wait for a line, a listener or a graceful exit has a
//     deadline.
//   - PROCESS-2: output never blocks the child, and what is kept of it is bounded.
//   - PROCESS-3: once the process is seen to have ended, its log is complete.
package process
