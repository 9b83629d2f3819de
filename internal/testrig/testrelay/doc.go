// Package testrelay starts real relays for tests, in-process or as a process
// that can be killed. It also holds what the fault tests share: fixed ports,
// seeds, full disks and damaged databases. Only tests import it.
//
// Spawn runs the test binary as the relay, so the race detector covers the
// relay too. The package's TestMain must call Main first.
//
// Thread rule: Main is called by TestMain; the rest by any goroutine that may use
// its testing.TB.
package testrelay
