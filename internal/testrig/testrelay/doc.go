// Package testrelay runs a relay in a process of its own, for a test that kills it
// or measures its resources. For a relay inside the test, see
// internal/testrig/fixture. Only tests import it.
//
// [Run] starts a prepared command with process.StartRelay, and kills it when the test
// ends. Its shorthands only choose the program:
//
//   - [SpawnKilled] runs the test binary as the relay, so nothing is built and the
//     race detector covers the relay too. The package's TestMain must call [Main] first.
//   - [Exec] runs a built or released program.
//
// The package also holds what the fault tests share: fixed ports, seeds, full disks
// and damaged databases.
//
// Thread rule: Main is called by TestMain; the rest by any goroutine that may use
// its testing.TB.
package testrelay
