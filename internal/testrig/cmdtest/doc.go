// Package cmdtest runs sluice's commands in tests, in the test's process or in
// one of their own. Only tests import it.
//
// It never builds the program. The test binary runs itself again as sluice, with
// the commands that it tests, so the package's TestMain must call [Main].
//
// [Serve] hands that binary's "sluice serve" to testrelay.Run. Use it where the
// commands under test need a relay.
//
// Thread rule: any goroutine that may use its testing.TB.
package cmdtest
